package node

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Stats contains counters since the start of the node, and current values, for the service's metrics.
type Stats struct {
	Served        uint64 // requests passed to the service
	Redirected    uint64 // requests answered with 421, because another node serves the slot
	Refused       uint64 // requests that the guard answered with another 4xx or 503
	Direct        uint64 // requests whose clients transfer the body directly, with another request
	Unparked      uint64 // requests that did not wait for a slot or the ring, because too many others did
	Parked        int64  // requests that are waiting for a slot or the ring
	ParkedBytes   int64  // their memory; see ParkedBytesMax
	Slots         int    // slots that the node serves
	RingVersion   uint64 // number of the current ring version
	Registrations uint64 // accepted registrations
	Beats         uint64 // accepted heartbeats
	BeatFailures  uint64 // failed heartbeats
	// Limits counts what the limits of keys have refused, and what waits for its turn.
	Limits limits.Stats
	// Replication has the statistics of the node's slots; nil without a Service.
	Replication *replication.Stats
	// Alarms has the statistics of the alarms in slots that the node serves; nil without a Service.
	Alarms *alarms.Stats
	// PeerBytesIn and PeerBytesOut count the bytes on connections with other nodes: records, copies of slots, and
	// messages.
	PeerBytesIn, PeerBytesOut uint64
	// Canary is how long the last canary write to the data directory took, or has taken so far.
	Canary time.Duration
	// Comparisons counts the comparisons of replicas, in the order of api.CheckOutcomes. Differing is the number of slots whose
	// replicas differed at the last one. CheckBehind is how far the background check is behind its schedule.
	Comparisons [len(api.CheckOutcomes)]uint64
	Differing   int
	CheckBehind time.Duration
	// Repairs is how often the node has repaired damaged files in the last 24 hours.
	Repairs int
}

// Stats returns the node's statistics.
func (n *Node) Stats() Stats {
	stats := Stats{
		Served:        n.stats.Served.Load(),
		Redirected:    n.stats.Redirected.Load(),
		Refused:       n.stats.Refused.Load(),
		Unparked:      n.stats.Unparked.Load(),
		Parked:        n.slots.Parking.Requests.Load(),
		ParkedBytes:   n.slots.Parking.Bytes.Load(),
		Registrations: n.Membership.Counts.Registrations.Load(),
		Beats:         n.Membership.Counts.Beats.Load(),
		BeatFailures:  n.Membership.Counts.BeatFailures.Load(),
		Limits:        n.Limiter.Stats(),
		Canary:        n.canary.Duration(time.Now()),
	}
	if opened := n.slots.Opened.Load(); opened != nil {
		replicated := opened.Engine.Stats()
		stats.Replication, stats.Slots = &replicated, replicated.Primaries
		stats.Alarms, stats.Repairs = &alarms.Stats{}, opened.Repairs.Recent()
		if opened.Alarms != nil {
			*stats.Alarms = opened.Alarms.Runner.Stats(n.Owns)
		}
		if checks := opened.Checks; checks != nil {
			stats.Comparisons, stats.Differing, stats.CheckBehind = checks.Outcomes(), len(checks.Engine.Differing()), checks.Behind(time.Now())
		}
		if opened.Peers != nil {
			stats.PeerBytesIn, stats.PeerBytesOut = opened.Peers.Bytes()
		}
	} else {
		stats.Slots = len(n.Slots())
	}
	if n.public != nil {
		stats.Direct = n.public.Redirects.Load()
	}
	if view := n.View(); view != nil {
		stats.RingVersion = view.Table.Version.Number
	}
	return stats
}

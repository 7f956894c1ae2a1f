package nodes

import (
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// BeatGap is the time between two heartbeats of a node, at least. Two signs of life that are closer may be one
	// heartbeat, or a registration.
	BeatGap = 100 * time.Millisecond
	// beatRounding is the precision of api.Node.LastBeat.
	beatRounding = time.Millisecond
)

// beatLog finds out which nodes are alive. A node whose machine vanished still counts as up for its ttl, and its last heartbeat
// may arrive late. So a node is alive once it has sent two heartbeats since a given time.
//
// All times are of this machine's clock. When a heartbeat arrived is known only within the time of a request.
type beatLog struct {
	since time.Time
	first map[api.NodeID]time.Time // the latest time at which the first heartbeat after since can have arrived
	Alive map[api.NodeID]bool
}

// NewBeatLog returns a log that counts the heartbeats after a time.
func NewBeatLog(since time.Time) *beatLog {
	return &beatLog{since: since, first: map[api.NodeID]time.Time{}, Alive: map[api.NodeID]bool{}}
}

// Record records the last heartbeat of a node, as a response reports it. The request was sent and received at the given
// times.
func (b *beatLog) Record(node api.Node, sent, received time.Time) {
	if node.Lease == api.LeaseNone && node.Check == nil {
		b.Alive[node.ID] = true // it never sends any
		return
	}
	if node.LastBeat == nil {
		return
	}
	ago := time.Duration(*node.LastBeat)
	earliest, latest := sent.Add(-ago-beatRounding), received.Add(-ago+beatRounding)
	first, known := b.first[node.ID]
	switch {
	case known:
		b.Alive[node.ID] = b.Alive[node.ID] || earliest.Sub(first) >= BeatGap
	case earliest.After(b.since):
		b.first[node.ID] = latest
	}
}

package liveness

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/cuts"
)

// Probe is the result of a static node's health check.
type Probe struct {
	Failure     string // what was sent, and why it has failed; empty if it has passed
	Unreachable bool   // the leader could not connect to the node's address, which may be the leader's own fault
	Refused     bool   // the address has refused the connection
}

// probeRecord has the health checks of one session.
type probeRecord struct {
	session  api.SessionID
	last     *Probe // nil: none has ended yet
	failures int    // in a row
}

// RecordProbe records the result of a health check in a session of a static node.
func (t *Tracker) RecordProbe(id api.NodeID, session api.SessionID, result Probe, now time.Time) {
	known := t.record(id)
	if known.probes.session != session { // the node may have corrected its address or its check
		known.probes = probeRecord{session: session}
	}
	known.probes.last = &result
	known.probes.failures++
	if result.Failure == "" {
		known.lastBeat, known.probes.failures = now, 0
	}
}

// LastProbe returns the result of the last health check in a session, and false if there was none.
func (t *Tracker) LastProbe(id api.NodeID, session api.SessionID) (Probe, bool) {
	known, ok := t.nodes[id]
	if !ok || known.probes.session != session || known.probes.last == nil {
		return Probe{}, false
	}
	return *known.probes.last, true
}

// staticStatus returns the status of a node without beats. Only a passed check brings such a node up. If the leader cannot connect to it,
// the proxies decide whether it goes down. A refused connection need not be repeated if other nodes can serve its slots, or it is unlisted.
func (t *Tracker) staticStatus(node Node) (api.NodeStatus, string) {
	last, isProbed := t.LastProbe(node.ID, node.Session)
	isDue := t.record(node.ID).probes.failures >= node.Failures || last.Refused && (node.FailsOver || node.IsUnlisted)
	asksProxies := last.Unreachable && !node.Unchecked
	switch {
	case node.Failures == 0:
		return api.NodeUp, ""
	case !isProbed:
		return node.Status, ""
	case last.Failure == "":
		return api.NodeUp, ""
	case node.Status == api.NodeDown:
		return api.NodeDown, ""
	case asksProxies && node.Proxies == cuts.Serves:
		return api.NodeUp, ""
	case !isDue || asksProxies && node.Proxies == cuts.Awaited:
		return api.NodeSuspect, ""
	default:
		return api.NodeDown, "its check failed: " + last.Failure
	}
}

package liveness

import (
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// RefusalWait is how long a node must send no beat after its address has refused a connection, before that counts: a
	// firewall may refuse the leader only. It is a beat interval and some more. It doubles each time a beat arrives after all.
	RefusalWait = api.NodeBeatInterval + api.NodeBeatInterval/5
	// connectInterval is the time between two attempts to connect to a node, at least.
	connectInterval = api.NodeBeatInterval
	// newLeaderWait is how long a node has to find a new leader, at most, before a refusal counts.
	newLeaderWait = time.Second
	// disprovedMax is how many times RefusalWait doubles at most. It is then longer than any ttl.
	disprovedMax = 12
)

// crashWatch is what the leader knows about the end of a node's process. The kernel then closes the connections with other
// nodes, which report it, and refuses new ones, which the leader tries for itself.
type crashWatch struct {
	reported   bool // another node has lost its connection with this one since the last attempt to connect
	connecting bool
	lastTry    time.Time
	refused    time.Time // when the node refused a connection for the first time since its last beat; zero: it has not
	disproved  int       // how many times a beat of the same session followed a refusal
}

// RecordDisconnected records that a node or a proxy has lost its connection with a node, id.
func (t *Tracker) RecordDisconnected(id api.NodeID) {
	if known, ok := t.nodes[id]; ok {
		known.crash.reported, t.anyReported = true, true
	}
}

// NodesToConnect returns the nodes to which the leader should try to connect now, because their processes may have ended. It
// must call RecordConnect for each.
func (t *Tracker) NodesToConnect(now time.Time) (due []api.NodeID) {
	if !t.anyReported {
		return nil
	}
	t.anyReported = false
	for id, known := range t.nodes {
		crash := &known.crash
		switch {
		case !crash.reported:
		case crash.connecting || now.Sub(crash.lastTry) < connectInterval:
			t.anyReported = true // later
		default:
			crash.reported, crash.connecting, crash.lastTry = false, true, now
			due = append(due, id)
		}
	}
	return due
}

// RecordConnect records whether a node refused the connection of the leader. A timeout or another error does not count as
// refused. The session is that of the node when the attempt began.
func (t *Tracker) RecordConnect(id api.NodeID, session api.SessionID, refused bool, now time.Time) {
	known, ok := t.nodes[id]
	if !ok {
		return
	}
	crash := &known.crash
	crash.connecting = false
	switch {
	case !refused:
		crash.refused = time.Time{}
	case crash.refused.IsZero() && known.session == session: // otherwise it has registered again
		crash.refused = now
	}
}

// Refuses reports whether a node has refused a connection and sent no beat since.
func (t *Tracker) Refuses(id api.NodeID) bool {
	known, ok := t.nodes[id]
	return ok && !known.crash.refused.IsZero()
}

// reset forgets everything but an attempt to connect that is in progress.
func (c *crashWatch) reset() { *c = crashWatch{connecting: c.connecting, lastTry: c.lastTry} }

// recordBeat forgets a refusal: the process runs.
func (c *crashWatch) recordBeat() {
	if !c.refused.IsZero() {
		c.refused = time.Time{}
		c.disproved++
	}
}

// hasCrashed reports whether a node's process has ended.
func (t *Tracker) hasCrashed(node Node, known *nodeRecord, now time.Time) bool {
	crash := &known.crash
	switch {
	case crash.refused.IsZero():
		return false
	case node.Status == api.NodeDown:
		return true // until its next beat
	case known.lastBeat.Equal(t.since) && now.Sub(t.since) < min(node.TTL/2, newLeaderWait):
		return false // it may not have found this leader yet
	default:
		return node.FailsOver && now.Sub(crash.refused) >= RefusalWait<<min(crash.disproved, disprovedMax)
	}
}

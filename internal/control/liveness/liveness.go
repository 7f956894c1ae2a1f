package liveness

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/cuts"
)

// Node is a registered node.
type Node struct {
	ID       api.NodeID
	Session  api.SessionID
	Status   api.NodeStatus
	TTL      time.Duration
	Static   bool // sends no heartbeats: the node is up unless its probes fail
	Failures int  // consecutive probe failures after which a static node is down; 0: it is not probed
	// Unchecked means that no probe has passed at its address yet.
	Unchecked bool
	// IsUnlisted means that its source does not list it, so the next server at its address may be another one.
	IsUnlisted bool
	// Proxies is what the proxies say about a static node to which the leader cannot connect.
	Proxies cuts.Testimony
	// FailsOver means that other nodes can serve all of its slots. Otherwise its requests wait for its ttl: it may restart.
	FailsOver bool
	// Lends means that it loses nothing by being down for a moment, so it is down as soon as it says that it cannot serve.
	Lends bool
	// CutOff is why the node counts as down although it gives signs of life; empty if it does not.
	CutOff string
}

// Transition is a new status of a node.
type Transition struct {
	ID      api.NodeID
	Session api.SessionID
	Status  api.NodeStatus
	Left    bool // the node stopped on purpose
	Ended   bool // its process has ended, unexpectedly
	Silent  bool // it is down because it sends no heartbeats, but its process may still run
	Reason  string
}

// Tracker stores when the leader last received a heartbeat of each node. It is not safe for concurrent use.
type Tracker struct {
	since   time.Time // when this leader started to receive heartbeats
	checked bool      // Transitions was called: sessions that appear later are new
	nodes   map[api.NodeID]*nodeRecord
	moves   moves
	// anyReported: NodesToConnect has something to do.
	anyReported bool
}

type nodeRecord struct {
	session   api.SessionID // at the last call of Transitions
	lastBeat  time.Time     // or the last successful probe
	stopping  bool          // the node said that it will stop soon
	stopped   bool          // the node said that it stops
	stoppedIn api.SessionID // the session in which it said so
	probes    probeRecord
	load      *api.Load
	alarms    alarmsReport
	files     filesReport
	store     *Store // nil: the node has said nothing about it
	crash     crashWatch

	challenge challenge
	// unhealthy is the reason in the latest heartbeat, if it said that the node cannot serve, and unhealthyBeat its time.
	unhealthy     string
	unhealthyBeat time.Time
}

// NewTracker returns a tracker for a leader that was just elected. All timeouts start now.
func NewTracker(now time.Time) *Tracker {
	return &Tracker{since: now, nodes: make(map[api.NodeID]*nodeRecord)}
}

// ResetTimers restarts all timeouts, because the leader could not receive heartbeats for a while.
func (t *Tracker) ResetTimers(now time.Time) {
	t.since = now
	for _, known := range t.nodes {
		known.lastBeat = now
		known.crash.reset()
	}
}

func (t *Tracker) record(id api.NodeID) *nodeRecord {
	known, ok := t.nodes[id]
	if !ok {
		known = &nodeRecord{lastBeat: t.since}
		t.nodes[id] = known
	}
	return known
}

// RecordBeat records a registration or a healthy heartbeat.
func (t *Tracker) RecordBeat(id api.NodeID, now time.Time, load *api.Load) {
	known := t.record(id)
	known.lastBeat, known.stopped, known.unhealthy = now, false, ""
	known.challenge = challenge{}
	known.crash.recordBeat()
	if load != nil {
		known.load = load
	}
}

// RecordUnhealthy records a heartbeat that says why the node cannot serve. For its status, it counts as missing.
func (t *Tracker) RecordUnhealthy(id api.NodeID, reason string, now time.Time) {
	known := t.record(id)
	known.unhealthy, known.unhealthyBeat = reason, now
}

// Unhealthy returns why a node cannot serve, as its heartbeats say; "" if they don't, or if there was none within its ttl.
func (t *Tracker) Unhealthy(id api.NodeID, ttl time.Duration, now time.Time) string {
	known, ok := t.nodes[id]
	if !ok || now.Sub(known.unhealthyBeat) >= ttl {
		return ""
	}
	return known.unhealthy
}

// RecordStopping records whether a node has said that it will stop soon. That does not change its status.
func (t *Tracker) RecordStopping(id api.NodeID, stopping bool) { t.record(id).stopping = stopping }

// Stopping reports whether a node will stop soon.
func (t *Tracker) Stopping(id api.NodeID) bool {
	known, ok := t.nodes[id]
	return ok && known.stopping
}

// RecordStop records that a node stops on purpose. It is down until its next heartbeat.
func (t *Tracker) RecordStop(id api.NodeID, session api.SessionID) {
	known := t.record(id)
	known.stopped, known.stoppedIn = true, session
}

// Forget drops the nodes for which keep returns false.
func (t *Tracker) Forget(keep func(api.NodeID) bool) {
	for id := range t.nodes {
		if !keep(id) {
			delete(t.nodes, id)
		}
	}
	for id := range t.moves.nodes {
		if !keep(id) {
			delete(t.moves.nodes, id)
		}
	}
}

// LastBeat returns how long ago a node sent its last heartbeat, and the last load that it reported. ok is false if this
// leader has received none.
func (t *Tracker) LastBeat(id api.NodeID, now time.Time) (ago time.Duration, load *api.Load, ok bool) {
	known, ok := t.nodes[id]
	if !ok || known.lastBeat.Equal(t.since) {
		return 0, nil, false
	}
	return now.Sub(known.lastBeat), known.load, true
}

// Silent reports whether this leader has received no heartbeat of a node for a time, or the node said that it stops.
func (t *Tracker) Silent(id api.NodeID, atLeast time.Duration, now time.Time) bool {
	known, ok := t.nodes[id]
	if !ok {
		return now.Sub(t.since) >= atLeast
	}
	return known.stopped || now.Sub(known.lastBeat) >= atLeast
}

// Transitions returns the changes of status that are due.
func (t *Tracker) Transitions(nodes []Node, now time.Time) []Transition {
	defer func() { t.checked = true }()
	var due []Transition
	for _, node := range nodes {
		t.resetForNewSession(node, now)
		status, reason := t.status(node, now)
		if status != node.Status {
			isDown, stopped := status == api.NodeDown, t.record(node.ID).stopped
			due = append(due, Transition{
				ID: node.ID, Session: node.Session, Status: status, Reason: reason,
				Left: isDown && stopped, Ended: isDown && !stopped && t.Refuses(node.ID),
				Silent: isDown && t.isUnexplained(node, now),
			})
		}
	}
	return due
}

// isUnexplained reports whether the leader knows no reason why the heartbeats of a node are missing.
func (t *Tracker) isUnexplained(node Node, now time.Time) bool {
	return !node.Static && node.CutOff == "" && !t.record(node.ID).stopped && !t.Refuses(node.ID) && t.Unhealthy(node.ID, node.TTL, now) == ""
}

// resetForNewSession restarts the timeout of a node that has registered since the last call. The state may contain the
// registration before RecordBeat is called, and the new session may have stopped already.
func (t *Tracker) resetForNewSession(node Node, now time.Time) {
	known := t.record(node.ID)
	if known.session != node.Session {
		known.crash.reset()
	}
	if t.checked && known.session != node.Session && node.Status != api.NodeDown && !node.Static {
		known.lastBeat, known.stopped = now, known.stopped && known.stoppedIn == node.Session
	}
	known.session = node.Session
}

// status returns the status that a node should have, and the reason if it is down.
func (t *Tracker) status(node Node, now time.Time) (api.NodeStatus, string) {
	if node.CutOff != "" && !t.record(node.ID).stopped {
		return api.NodeDown, "it is cut off: " + node.CutOff
	}
	if node.Static {
		return t.staticStatus(node)
	}
	known := t.record(node.ID)
	if known.stopped {
		return api.NodeDown, "it said that it stops"
	}
	if t.hasCrashed(node, known, now) {
		return api.NodeDown, "its process has ended"
	}
	silent := now.Sub(known.lastBeat)
	unhealthy := t.Unhealthy(node.ID, node.TTL, now)
	switch {
	case node.Status == api.NodeDown && (known.lastBeat.Equal(t.since) || unhealthy != ""):
		return api.NodeDown, "" // this leader has received no heartbeat yet
	case unhealthy != "" && (silent >= node.TTL || node.Lends && node.FailsOver):
		return api.NodeDown, "it is unhealthy: " + unhealthy
	case silent >= node.TTL:
		return api.NodeDown, "no beat for " + node.TTL.String()
	case silent >= node.TTL/2 && node.Status == api.NodeDown:
		return api.NodeDown, "" // the last heartbeat is too old for the node to be up again
	case silent >= node.TTL/2:
		return api.NodeSuspect, ""
	default:
		return api.NodeUp, ""
	}
}

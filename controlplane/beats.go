package controlplane

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/controlplane/liveness"
	"github.com/stead-io/stead/controlplane/traffic"
)

// Nodes and proxies send beats to the leader, which keeps what they say in its trackers. On other members the methods in
// this file return the problem no_leader, or nothing.

// withTrackers calls f with what the leader knows from beats and probes. It returns false if this member is not the leader.
func (m *Member) withTrackers(f func(*liveness.Tracker, *liveness.Fleet)) bool {
	leader := m.leading.Load()
	if leader == nil {
		return false
	}
	leader.trackers.use(f)
	return true
}

// wakeLeader starts the leader's next round of tasks at once, if this member leads.
func (m *Member) wakeLeader() {
	if leader := m.leading.Load(); leader != nil {
		leader.wakeUp()
	}
}

// Beat records a node's beat.
func (m *Member) Beat(id api.NodeID, beat api.Beat, now time.Time) *api.Problem {
	node := m.State().Node(id)
	if node == nil {
		return api.NewProblem(api.CodeNodeUnknown, "no node %s is registered", api.Truncate(string(id))).WithNext("register it again")
	}
	if beat.Session != "" && beat.Session != node.Session {
		return api.NewProblem(api.CodeUnknownSession, "node %s has registered again since this session began", id).InField("session").WithNext("register again")
	}
	lost := m.findLost(beat.Links)
	var late time.Duration
	leads := m.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		ttl := time.Duration(node.Registration.TTL)
		if ago, _, known := nodes.LastBeat(id, now); known && beat.Unhealthy == "" && nodes.Unhealthy(id, ttl, now) == "" {
			late = lateness(ago, ttl)
		}
		switch {
		case beat.Leaving:
			nodes.RecordStop(id)
		case beat.Unhealthy == "":
			nodes.RecordBeat(id, now, beat.Load)
		default:
			nodes.RecordUnhealthy(id, api.Truncate(beat.Unhealthy), now)
		}
		nodes.RecordStopping(id, beat.Stopping || beat.Leaving) // the node is down only once the log says so
		if beat.Moves != nil {
			nodes.RecordMoves(id, now, *beat.Moves)
		}
		if beat.Alarms != nil {
			nodes.RecordAlarms(id, now, *beat.Alarms)
		}
		if beat.Files != nil {
			nodes.RecordFiles(id, now, *beat.Files)
		}
		if beat.Store != nil {
			nodes.RecordStore(id, node.Session, now, beat.Store.Limited())
		}
		for _, other := range lost {
			nodes.RecordDisconnected(other)
		}
	})
	if !leads {
		return noLeader()
	}
	m.noteMark(node, beat)
	if late > 0 {
		m.useTraffic(func(windows *traffic.Windows) { windows.RecordNodePause(id, late, now) })
	}
	if beat.Leaving || len(lost) > 0 {
		m.wakeLeader()
	}
	return nil
}

// findLost returns the nodes whose processes may have ended unnoticed, according to a beat of another node. Only with managed state
// can others take over their slots without a loss.
func (m *Member) findLost(links *api.Links) (lost []api.NodeID) {
	if links == nil {
		return nil
	}
	state := m.State()
	for _, id := range links.Lost {
		node := state.Node(id)
		if node != nil && node.Status != api.NodeDown && !node.Static() && state.Settings.State == api.StateManaged {
			lost = append(lost, id)
		}
	}
	return lost
}

// LastHeard is how long ago the leader last heard from a node, and the load that the node then reported.
func (m *Member) LastHeard(id api.NodeID, now time.Time) (ago time.Duration, load *api.Load, known bool) {
	m.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { ago, load, known = nodes.LastBeat(id, now) })
	return ago, load, known
}

// Unhealthy is why a node cannot serve, as its recent beats say; "" if they don't. Only the leader knows.
func (m *Member) Unhealthy(node *fsm.Node, now time.Time) (reason string) {
	m.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		reason = nodes.Unhealthy(node.Registration.ID, time.Duration(node.Registration.TTL), now)
	})
	return reason
}

// Stopping reports whether a node has said that it will stop soon. Only the leader knows.
func (m *Member) Stopping(id api.NodeID) (stopping bool) {
	m.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { stopping = nodes.Stopping(id) })
	return stopping
}

// MovesOf is what a node recently reported about the slots it moves, nil if it reported nothing.
func (m *Member) MovesOf(id api.NodeID, now time.Time) (reported *api.Moves) {
	m.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { reported = nodes.MovesOf(id, now) })
	return reported
}

// FilesOf is what a node reported last about files that are not replicated, nil if it reports nothing.
func (m *Member) FilesOf(id api.NodeID) (reported *api.FileReport) {
	m.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { reported = nodes.FilesOf(id) })
	return reported
}

// KeyAlarms sums up what the nodes recently reported about the alarms of their keys.
func (m *Member) KeyAlarms(now time.Time) (sum api.AlarmSummary, problem *api.Problem) {
	if !m.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { sum = nodes.Alarms(now) }) {
		return sum, noLeader()
	}
	return sum, nil
}

// MoveRate sums up what all nodes reported about moving slots: what is left, and the bytes copied after since.
func (m *Member) MoveRate(since, now time.Time) (pace liveness.Pace) {
	m.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { pace = nodes.Pace(since, now) })
	return pace
}

// TimeLeft estimates how long a running change takes to move its last slots, from its recent pace. known is false if it has not
// moved any slots lately.
func (m *Member) TimeLeft(id api.ChangeID, slots int, now time.Time) (estimate time.Duration, known bool) {
	if leader := m.leading.Load(); leader != nil {
		return leader.trackers.timeLeft(id, slots, now)
	}
	return 0, false
}

// ProxyBeat records a proxy's beat.
func (m *Member) ProxyBeat(id api.ProxyID, beat api.ProxyBeat, now time.Time) *api.Problem {
	var problem *api.Problem
	var late time.Duration
	if !m.withTrackers(func(_ *liveness.Tracker, proxies *liveness.Fleet) {
		if ago, known := proxies.LastBeat(id, now); known {
			late = lateness(ago, api.TTLDefault)
		}
		problem = proxies.RecordBeat(id, beat, now)
	}) {
		return noLeader()
	}
	if problem != nil {
		return problem
	}
	if late > 0 || beat.Traffic != nil {
		m.useTraffic(func(windows *traffic.Windows) {
			if late > 0 {
				windows.RecordProxyPause(id, late, now)
			}
			if beat.Traffic != nil {
				windows.Record(id, beat.Traffic, now)
			}
		})
	}
	if beat.Leaving {
		m.wakeLeader()
	}
	return nil
}

// Proxies lists the proxies that the leader knows of.
func (m *Member) Proxies(now time.Time) []api.Proxy {
	list := []api.Proxy{}
	m.withTrackers(func(_ *liveness.Tracker, proxies *liveness.Fleet) { list = proxies.List(now, m.State().Version()) })
	return list
}

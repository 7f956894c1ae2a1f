package controlplane

import (
	"net/netip"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/traffic"
	"github.com/stead-io/stead/controlplane/internal/upgrade"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
)

// beats implements httpapi.Beats. Nodes and proxies send beats to the leader, which keeps what they say in its trackers. On other
// members the methods return the problem no_leader, or nothing.
type beats struct {
	local       *localReplica
	nodeCIDRs   []netip.Prefix // the networks that nodes may register from; empty: all
	foreignCuts *foreignCuts
}

// withTrackers calls f with what the leader knows from beats and probes. It returns false if this member is not the leader.
func (b *beats) withTrackers(f func(*liveness.Tracker, *liveness.Fleet)) bool {
	leader := b.local.leading.Load()
	if leader == nil {
		return false
	}
	leader.pauses.noticeSuspension() // after a pause, a request may run first, and must not take the pause for the silence of others
	leader.trackers.use(f)
	return true
}

// wakeLeader starts the leader's next round of tasks at once, if this member leads.
func (b *beats) wakeLeader() {
	if leader := b.local.leading.Load(); leader != nil {
		leader.wakeUp()
	}
}

// Beat records a node's beat.
func (b *beats) Beat(id api.NodeID, beat api.Beat, now time.Time) *api.Problem {
	node := b.local.State().Nodes.Get(id)
	if node == nil {
		return api.NewProblem(api.CodeNodeUnknown, "no node %s is registered", api.Truncate(string(id))).WithNext("register it: POST /v1/nodes")
	}
	if beat.Session != "" && beat.Session != node.Session {
		return api.NewProblem(api.CodeUnknownSession, "node %s has registered again since this session began", id).InField("session").WithNext("register again: POST /v1/nodes")
	}
	if leader := b.local.leading.Load(); leader != nil {
		if problem := leader.builds.recordNode(node, beat, b.local.State().Settings); problem != nil {
			return problem
		}
	}
	lost := b.findLost(beat.Links)
	var late time.Duration
	isBelieved := true
	leads := b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		ttl := time.Duration(node.Registration.TTL)
		if ago, _, known := nodes.LastBeat(id, now); known && beat.Unhealthy == "" && nodes.Unhealthy(id, ttl, now) == "" {
			late = lateness(ago, ttl)
		}
		switch {
		case beat.Leaving:
			nodes.RecordStop(id, node.Session)
		case beat.Unhealthy != "":
			nodes.RecordUnhealthy(id, api.Truncate(beat.Unhealthy), now)
		case nodes.Believes(liveness.Node{ID: id, Status: node.Status, TTL: ttl}, beat.Challenge, now):
			nodes.RecordBeat(id, now, beat.Load)
		default:
			isBelieved = false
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
	if isBelieved {
		b.useCuts(func(watch *cuts.Watch) { watch.RecordNode(id, beat, now) })
	}
	b.noteMark(node, beat)
	b.recordLoad(id, beat.Slots, now)
	if late > 0 {
		b.useTraffic(func(windows *traffic.Windows) { windows.RecordNodePause(id, late, now) })
	}
	if beat.Leaving || len(lost) > 0 {
		b.wakeLeader()
	}
	return nil
}

// findLost returns the nodes whose processes may have ended unnoticed, according to a beat of another node. Only with managed state
// can others take over their slots without a loss.
func (b *beats) findLost(links *api.Links) (lost []api.NodeID) {
	if links == nil {
		return nil
	}
	state := b.local.State()
	for _, id := range links.Lost {
		node := state.Nodes.Get(id)
		if node != nil && node.Status != api.NodeDown && !node.Static() && state.Settings.State == api.StateManaged {
			lost = append(lost, id)
		}
	}
	return lost
}

// NodeChallenge returns the number that a node has to repeat before it is back, or 0.
func (b *beats) NodeChallenge(id api.NodeID) (number uint64) {
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { number = nodes.Challenge(id) })
	return number
}

// ProxyChallenge is the same for a proxy.
func (b *beats) ProxyChallenge(id api.ProxyID) (number uint64) {
	b.withTrackers(func(_ *liveness.Tracker, proxies *liveness.Fleet) { number = proxies.Challenge(id) })
	return number
}

// LastHeard is how long ago the leader last heard from a node, and the load that the node then reported.
func (b *beats) LastHeard(id api.NodeID, now time.Time) (ago time.Duration, load *api.Load, known bool) {
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { ago, load, known = nodes.LastBeat(id, now) })
	return ago, load, known
}

// Unhealthy is why a node cannot serve, as its recent beats say; "" if they don't. Only the leader knows.
func (b *beats) Unhealthy(node *ringstate.Node, now time.Time) (reason string) {
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		reason = nodes.Unhealthy(node.Registration.ID, time.Duration(node.Registration.TTL), now)
	})
	return reason
}

// FailedCheck is how a static node's last health check has failed; "" if it has not. Only the leader knows.
func (b *beats) FailedCheck(node *ringstate.Node) (failure string) {
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		last, _ := nodes.LastProbe(node.Registration.ID, node.Session)
		failure = last.Failure
	})
	b.useCuts(func(watch *cuts.Watch) {
		if failure != "" && node.Status == api.NodeUp && watch.Testimony(node.Registration.ID, time.Now()) == cuts.Serves {
			failure += api.OnlyLeaderIsCutOff
		}
	})
	return failure
}

// Stopping reports whether a node has said that it will stop soon. Only the leader knows.
func (b *beats) Stopping(id api.NodeID) (stopping bool) {
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { stopping = nodes.Stopping(id) })
	return stopping
}

// MovesOf is what a node recently reported about the slots it moves, nil if it reported nothing.
func (b *beats) MovesOf(id api.NodeID, now time.Time) (reported *api.Moves) {
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { reported = nodes.MovesOf(id, now) })
	return reported
}

// FilesOf is what a node reported last about files that are not replicated, nil if it reports nothing.
func (b *beats) FilesOf(id api.NodeID) (reported *api.FileReport) {
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { reported = nodes.FilesOf(id) })
	return reported
}

// KeyAlarms sums up what the nodes recently reported about the alarms of their keys.
func (b *beats) KeyAlarms(now time.Time) (sum api.AlarmSummary, problem *api.Problem) {
	if !b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { sum = nodes.Alarms(now) }) {
		return sum, noLeader()
	}
	return sum, nil
}

// MoveRate sums up what all nodes reported about moving slots: what is left, and the bytes copied after since.
func (b *beats) MoveRate(since, now time.Time) (pace liveness.Pace) {
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) { pace = nodes.Pace(since, now) })
	return pace
}

// TimeLeft estimates how long a running change takes to move its last slots, from its recent pace. known is false if it has not
// moved any slots lately.
func (b *beats) TimeLeft(id api.ChangeID, slots int, now time.Time) (estimate time.Duration, known bool) {
	if leader := b.local.leading.Load(); leader != nil {
		return leader.trackers.timeLeft(id, slots, now)
	}
	return 0, false
}

// ProxyBeat records a proxy's beat.
func (b *beats) ProxyBeat(id api.ProxyID, beat api.ProxyBeat, now time.Time) *api.Problem {
	if upgrade.IsOldProxy(beat, api.LevelOldest) {
		return api.TooOld("proxy " + string(id))
	}
	var problem *api.Problem
	var late time.Duration
	var isBelieved bool
	refusing := b.findRefusing(beat.Troubles)
	if !b.withTrackers(func(nodes *liveness.Tracker, proxies *liveness.Fleet) {
		for _, node := range refusing {
			nodes.RecordDisconnected(node)
		}
		if ago, known := proxies.LastBeat(id, now); known {
			late = lateness(ago, api.TTLDefault)
		}
		if isBelieved = proxies.Believes(id, beat, now); isBelieved {
			problem = proxies.RecordBeat(id, beat, now)
		}
	}) {
		return noLeader()
	}
	if problem != nil {
		return problem
	}
	if isBelieved {
		b.useCuts(func(watch *cuts.Watch) { watch.RecordProxy(id, beat, now) })
	}
	if leader := b.local.leading.Load(); leader != nil && isBelieved {
		leader.builds.recordProxy(id, beat)
	}
	if late > 0 || beat.Traffic != nil {
		b.useTraffic(func(windows *traffic.Windows) {
			if late > 0 {
				windows.RecordProxyPause(id, late, now)
			}
			if beat.Traffic != nil {
				windows.Record(id, beat.Traffic, now)
				windows.RecordTimeouts(beat.Traffic, b.lifeOf, now)
			}
		})
	}
	if beat.Leaving || len(refusing) > 0 {
		b.wakeLeader()
	}
	return nil
}

// findRefusing returns the nodes that have refused a proxy's connection, and whose slots others could serve.
func (b *beats) findRefusing(troubles []api.NodeErrors) (refusing []api.NodeID) {
	state := b.local.State()
	for _, trouble := range troubles {
		node := state.Nodes.Get(trouble.Node)
		if trouble.Refused && node != nil && node.Status != api.NodeDown && state.Ring().CanLend(node) {
			refusing = append(refusing, trouble.Node)
		}
	}
	return refusing
}

// Proxies lists the proxies that the leader knows of.
func (b *beats) Proxies(now time.Time) []api.Proxy {
	list := []api.Proxy{}
	b.withTrackers(func(_ *liveness.Tracker, proxies *liveness.Fleet) {
		list = proxies.List(now, b.local.State().Version())
	})
	return list
}

// ExpectsProxies reports whether Proxies leaves out proxies from which this leader has yet to hear.
func (b *beats) ExpectsProxies(now time.Time) (expects bool) {
	b.withTrackers(func(_ *liveness.Tracker, proxies *liveness.Fleet) { expects = proxies.IsPartial(now) })
	return expects || b.hasListenedLess(liveness.RosterRipeAfter, now) // it may have got no roster
}

// ExpectsReports reports whether nodes and proxies may know of faults that this member does not.
func (b *beats) ExpectsReports(now time.Time) bool { return b.hasListenedLess(reportsTime, now) }

// hasListenedLess reports whether this member does not lead, or was elected or paused less than some time ago.
func (b *beats) hasListenedLess(than time.Duration, now time.Time) bool {
	leader := b.local.leading.Load()
	if leader == nil {
		return true
	}
	leader.pauses.noticeSuspension()
	return leader.trackers.mayLackReports(than, now)
}

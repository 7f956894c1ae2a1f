package controlplane

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
)

// reportsTime is how long a leader needs until it knows what is wrong. Nodes find it within a second. They then report about their stores,
// files and alarms every 2 s, and a link counts as broken after the same time.
const reportsTime = time.Second + cuts.BrokenAfter

// trackers hold what the leader knows from beats and probes: which nodes and proxies are alive. They are not replicated.
// A new leader learns about all of them within one beat interval.
type trackers struct {
	mu      sync.Mutex
	nodes   *liveness.Tracker
	proxies *liveness.Fleet
	changes liveness.ChangePace
	// since is when the nodes' timeouts started: at the election, or later after a restart of the timers.
	since      time.Time
	generation uint64 // of the state that the nodes' timers belong to
	// hasInherited says that processes may have run before since. The leader of a new cluster has missed nothing.
	hasInherited bool
}

// newTrackers starts with the proxies that the previous leader knew.
func newTrackers(generation uint64, known []api.RosterEntry, now time.Time) *trackers {
	t := &trackers{nodes: liveness.NewTracker(now), proxies: liveness.NewFleet(), since: now, generation: generation}
	t.proxies.Inherit(known, now)
	return t
}

// use calls f while no other goroutine uses the trackers.
func (t *trackers) use(f func(nodes *liveness.Tracker, proxies *liveness.Fleet)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(t.nodes, t.proxies)
}

// restart restarts all timeouts, as after an election.
func (t *trackers) restart(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.nodes.ResetTimers(now)
	t.proxies.ResetTimers(now)
	t.since, t.hasInherited = now, true
}

// restartProxies restarts only the timeouts of proxies.
func (t *trackers) restartProxies(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.proxies.ResetTimers(now)
}

// leadingFor is how long nodes have had to send a beat to this leader.
func (t *trackers) leadingFor(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return now.Sub(t.since)
}

// mayLackReports reports whether a process that needs some time to report may not have done so yet.
func (t *trackers) mayLackReports(needed time.Duration, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.hasInherited && now.Sub(t.since) < needed
}

// forget drops nodes that are no longer registered, and proxies that have long been silent.
func (t *trackers) forget(state *fsm.State, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.nodes.Forget(func(id api.NodeID) bool { return state.Nodes.Get(id) != nil })
	t.proxies.Forget(now, state.Settings.State == api.StateNone)
}

// findTransitions returns the nodes whose recorded status differs from what beats and probes say.
func (t *trackers) findTransitions(state *fsm.State, links *cutWatch, now time.Time) []ringstate.Transition {
	nodes := nodesOf(state)
	links.use(func(watch *cuts.Watch) {
		for i, node := range nodes {
			nodes[i].Proxies = watch.Testimony(node.ID, now)
		}
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.generation != state.Generation { // the state was restored: every node has to register again
		t.nodes.ResetTimers(now)
		t.since, t.generation, t.hasInherited = now, state.Generation, true
	}
	refuses := func(id api.NodeID) bool {
		probe, _ := t.nodes.LastProbe(id, state.Nodes.Get(id).Session)
		isUnhealthy := state.Lends() && t.nodes.Unhealthy(id, time.Duration(state.Nodes.Get(id).Registration.TTL), now) != ""
		return t.nodes.Refuses(id) || probe.Refused || isUnhealthy
	}
	for i, node := range nodes {
		nodes[i].FailsOver = node.Status != api.NodeDown && refuses(node.ID) && state.Ring().FailsOver(state.Nodes.Get(node.ID), refuses)
	}
	var transitions []ringstate.Transition
	for _, found := range t.nodes.Transitions(nodes, now) {
		if node := state.Nodes.Get(found.ID); node.StaysDown() || state.Nodes.DisplacedBy(node) != nil {
			continue
		}
		transitions = append(transitions, ringstate.Transition{
			Node: found.ID, Session: found.Session, Status: found.Status, Left: found.Left, Reason: found.Reason,
			Ended: found.Ended, Silent: found.Silent,
		})
	}
	return transitions
}

// nodesOf returns the registered nodes, without FailsOver and Proxies.
func nodesOf(state *fsm.State) []liveness.Node {
	registered := state.Nodes.List()
	nodes := make([]liveness.Node, len(registered))
	for i, node := range registered {
		nodes[i] = liveness.Node{
			ID: node.Registration.ID, Session: node.Session, Status: node.Status,
			TTL: time.Duration(node.Registration.TTL), Static: node.Static(), Unchecked: node.Unchecked, IsUnlisted: node.UnlistedSince != 0,
		}
		if check := node.Registration.Check; check != nil {
			nodes[i].Failures = check.Failures
		}
		if !state.HandsOver() && node.ResetsOnDown() {
			nodes[i].CutOff, nodes[i].Lends = node.CutOff, state.Lends()
		}
	}
	return nodes
}

// recordProgress records how many slots the running changes have yet to move.
func (t *trackers) recordProgress(state *fsm.State, now time.Time) {
	left := make(map[api.ChangeID]int)
	for _, change := range state.History().RunningChanges() {
		left[change.ID] = change.Progress.Total - change.Progress.Done
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changes.Record(left, now)
}

func (t *trackers) timeLeft(id api.ChangeID, slots int, now time.Time) (time.Duration, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changes.TimeLeft(id, slots, now)
}

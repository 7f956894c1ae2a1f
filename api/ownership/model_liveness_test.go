package ownership_test

import (
	"slices"
	"testing"

	"github.com/stead-io/stead/tests/tier"
)

// disturbances are steps that may never happen: a slot must get served without any of them.
var disturbances = []action{crashes, isSuspected, wantChanges, writes, readsBegin, isRestored}

// certain reports whether a step happens sooner or later. A node that is really down gets marked as down.
func certain(before *state, taken step) bool {
	if taken.action == isSuspected && !before.nodes[taken.node].up {
		return true
	}
	return !slices.Contains(disturbances, taken.action)
}

// A graph has all states within bounds, and the steps between them.
type graph struct {
	states []state
	index  map[state]int32
	from   []int32   // the state from which each one was first reached
	by     []step    // the step that led to it
	before [][]int32 // the states from which a certain step leads to it
}

func (m *model) graph() *graph {
	initial := m.initial()
	g := &graph{index: map[state]int32{*initial: 0}, states: []state{*initial}, from: []int32{-1}, by: []step{{}}, before: [][]int32{nil}}
	for at := int32(0); int(at) < len(g.states); at++ {
		present := g.states[at]
		m.each(&present, func(next *state, taken step, _ string) { g.add(at, next, taken) })
	}
	return g
}

func (g *graph) add(at int32, next *state, taken step) {
	to, known := g.index[*next]
	if !known {
		to = int32(len(g.states))
		g.index[*next] = to
		g.states, g.from, g.by, g.before = append(g.states, *next), append(g.from, at), append(g.by, taken), append(g.before, nil)
	}
	if certain(&g.states[at], taken) {
		g.before[to] = append(g.before[to], at)
	}
}

// stuck returns the states from which certain steps do not lead to a good state.
func (g *graph) stuck(good func(*state) bool) (states []int32) {
	reaches := make([]bool, len(g.states))
	var open []int32
	for i := range g.states {
		if good(&g.states[i]) {
			reaches[i], open = true, append(open, int32(i))
		}
	}
	for len(open) > 0 {
		at := open[len(open)-1]
		open = open[:len(open)-1]
		for _, before := range g.before[at] {
			if !reaches[before] {
				reaches[before], open = true, append(open, before)
			}
		}
	}
	for i, good := range reaches {
		if !good {
			states = append(states, int32(i))
		}
	}
	return states
}

func (g *graph) trace(to int32) (steps []step) {
	for at := to; g.from[at] >= 0; at = g.from[at] {
		steps = append(steps, g.by[at])
	}
	slices.Reverse(steps)
	return steps
}

// served reports whether the slot's present primary can complete requests. It also returns true if the only copy is lost, or if
// the bounds do not allow another epoch.
func (m *model) served(s *state) bool {
	at := &s.slots[0]
	primary := at.history[at.epoch].primary.node()
	return m.exhausted(at) || at.replicas[primary].adopted == at.epoch && m.completes(s, at, primary)
}

// settled reports whether the slot is served and has its wanted replicas.
func (m *model) settled(s *state) bool {
	at := &s.slots[0]
	if m.exhausted(at) {
		return true
	}
	want, isr := m.wants[at.want], at.history[at.epoch].isr
	for node := range m.nodes {
		if (isr[node] != 0) != slices.Contains(want, node) {
			return false
		}
	}
	return at.history[at.epoch].primary.node() == want[0] && m.served(s)
}

func (m *model) exhausted(at *slot) bool { return at.lost || at.epoch == m.epochs }

// TestSlotsGetServed: if messages arrive, the control plane notices failures, and crashed nodes restart, then every slot is
// served at some time and has its wanted replicas. If crashed nodes do not restart, the other nodes serve it.
func TestSlotsGetServed(t *testing.T) {
	for _, within := range tier.Size(livenessBounds[:1], livenessBounds) {
		t.Run(within.name, func(t *testing.T) {
			model := &model{bounds: within}
			g := model.graph()
			t.Logf("%d states", len(g.states))
			if len(g.states) < within.statesMin {
				t.Errorf("fewer than %d: the search no longer covers as much as before", within.statesMin)
			}
			checkStuck(t, g, "served", model.served)
			if !within.noRestart {
				checkStuck(t, g, "settled", model.settled)
			}
		})
	}
}

func checkStuck(t *testing.T, g *graph, what string, good func(*state) bool) {
	t.Helper()
	if stuck := g.stuck(good); len(stuck) > 0 {
		t.Errorf("in %d states the slot never gets %s, the first after%v", len(stuck), what, outcome{complete: true, trace: g.trace(stuck[0])})
	}
}

// livenessBounds allow more epochs than the primaries need. Primaries take the steps that Next returns.
var livenessBounds = []bounds{
	{name: "a move", nodes: 3, slots: 1, epochs: 7, writes: 1, isr: twoNodes(), guided: true,
		wants: [][]int{{0, 1}, {1, 2}}, replans: 1, statesMin: 2_000},
	{name: "a crash, disk", nodes: 2, slots: 1, epochs: 6, writes: 1, crashes: 1, suspicions: 1,
		isr: twoNodes(), guided: true, wants: [][]int{{0, 1}}, statesMin: 40_000},
	{name: "a crash, memory", nodes: 2, slots: 1, epochs: 6, writes: 1, crashes: 1, suspicions: 1,
		memory: true, isr: twoNodes(), guided: true, wants: [][]int{{0, 1}}, statesMin: 30_000},
	{name: "a crash during a move", nodes: 3, slots: 1, epochs: 6, crashes: 1, isr: oneNode(), guided: true,
		wants: [][]int{{0}, {1}}, replans: 1, statesMin: 1_000},
	{name: "a node that does not restart", nodes: 2, slots: 1, epochs: 6, writes: 1, crashes: 1, suspicions: 2,
		noRestart: true, isr: twoNodes(), guided: true, wants: [][]int{{0, 1}}, statesMin: 80},
	{name: "a node that stops or ends and does not return", nodes: 3, slots: 1, epochs: 6, writes: 1, crashes: 1, suspicions: 1,
		noRestart: true, stops: true, isr: threeNodes(), guided: true, wants: [][]int{{0, 1, 2}}, statesMin: 700},
	{name: "one of three nodes that does not restart", nodes: 3, slots: 1, epochs: 5, writes: 1, crashes: 1, suspicions: 1, noRestart: true, isr: threeNodes(),
		guided: true, wants: [][]int{{0, 1, 2}}, statesMin: 700},
	{name: "a restore", nodes: 2, slots: 1, epochs: 6, crashes: 1, suspicions: 1, restores: 1, isr: twoNodes(), awaitAllNodes: true,
		guided: true, wants: [][]int{{0, 1}}, statesMin: 50_000},
	failureDuringMove,
	resized,
}

// resized has other numbers of wanted replicas, up and down.
var resized = bounds{name: "the number of replicas changes", nodes: 3, slots: 1, epochs: 7, writes: 1, isr: twoNodes(), guided: true,
	wants: [][]int{{0, 1}, {0, 1, 2}, {0}, {0, 2}}, replans: 2, statesMin: 140_000}

var failureDuringMove = bounds{name: "a node that does not restart, during a move", nodes: 3, slots: 1, epochs: 7,
	crashes: 1, suspicions: 1, noRestart: true, isr: twoNodes(), guided: true, wants: [][]int{{0, 1}, {1, 2}}, replans: 1, statesMin: 2_500}

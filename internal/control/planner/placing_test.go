package planner

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// place applies an operator's plan, which must not be blocked.
func (w *world) place(ask api.PlanRequest) api.RingPlan {
	w.t.Helper()
	made, problem := Propose(w.state, ask, nil)
	if problem != nil || len(made.Plan.Blocked) > 0 {
		w.t.Fatalf("%+v: %v, %+v", ask, problem, made.Plan.Blocked)
	}
	w.apply(made.Command)
	return made.Plan
}

// finish applies the plans that are due, and lets the slots move.
func (w *world) finish() {
	w.now = w.now.Add(policy.Delay)
	w.settle()
	w.reconcile(1 << 20)
}

func (w *world) expectPrimary(slot ring.Slot, want api.NodeID, isWanted bool) {
	w.t.Helper()
	if got := w.state.Ring().SlotConfig(slot).Primary; (got == want) != isWanted {
		w.t.Errorf("%s serves slot %d; should that be %s: %v", got, slot, want, isWanted)
	}
}

func pinRequest(key string, node api.NodeID, isAlone bool) api.PlanRequest {
	return api.PlanRequest{Pin: []api.Pin{{Key: key, Node: node, Alone: isAlone}}}
}

func TestPinLastsAndGivesWay(t *testing.T) {
	for _, node := range []api.NodeID{"n1", "n2", "n3"} {
		w := newManaged(t, 2, 3)
		if plan := w.place(pinRequest("acme", node, false)); len(plan.Diff.Slots) > 1 {
			t.Errorf("%d slots move", len(plan.Diff.Slots))
		}
		slot := w.state.Placement.Pins[0].Slot
		for _, step := range []struct {
			do       func()
			isPinned bool
		}{
			{func() { w.join("n4", "") }, true},
			{func() { w.apply(ringstate.Rebalance{}) }, true},
			{func() { w.place(api.PlanRequest{Replicas: 3}) }, true},
			{func() { w.out(string(node)) }, false},
			{func() { w.heal() }, true},
			{func() { w.apply(ringstate.Drain{Node: node, On: true}) }, false},
			{func() { w.apply(ringstate.Drain{Node: node}) }, true},
		} {
			step.do()
			w.finish()
			w.expectPrimary(slot, node, step.isPinned)
		}
		w.place(api.PlanRequest{Unpin: []string{"acme"}})
		if len(w.state.Placement.Pins) > 0 || w.state.Placement.HasHomes() {
			t.Errorf("the pin has left %+v, or an exception", w.state.Placement.Pins)
		}
	}
}

func TestPinAlone(t *testing.T) {
	f := func(replicas, nodes, wantReplicas int, zones ...string) {
		t.Helper()
		w := newManaged(t, replicas, nodes, zones...)
		w.place(pinRequest("acme", "n2", true))
		w.apply(ringstate.Rebalance{})
		if moved := w.settle(); moved != 0 {
			t.Errorf("the next plan moves %d slots", moved)
		}
		if held, primaries := w.wanted(); primaries["n2"] != 1 || held["n2"] != wantReplicas {
			t.Errorf("the nodes have %v replicas, and %v primaries", held, primaries)
		}
		w.place(api.PlanRequest{Unpin: []string{"acme"}})
		if _, primaries := w.wanted(); primaries["n2"] < 256/nodes {
			t.Errorf("after the pin: %v", primaries)
		}
	}
	f(1, 2, 1)
	f(2, 4, 1)
	f(3, 3, 256)           // the others are too few
	f(2, 3, 256, "a", "b") // or in one zone
}

// TestSeveralAlone: the kept nodes are enough for all replicas of a slot, and the others are not.
func TestSeveralAlone(t *testing.T) {
	f := func(replicas, nodes int) {
		t.Helper()
		w := newManaged(t, replicas, nodes)
		for number := 2; number <= nodes; number++ {
			w.place(pinRequest(fmt.Sprint("key", number), api.NodeID(fmt.Sprint("n", number)), true))
		}
		if _, primaries := w.wanted(); primaries["n1"] != 256-(nodes-1) {
			t.Errorf("%d replicas, %d nodes: the primaries are %v", replicas, nodes, primaries)
		}
		w.apply(ringstate.Rebalance{})
		if moved := w.settle(); moved != 0 {
			t.Errorf("%d replicas, %d nodes: the next plan moves %d slots", replicas, nodes, moved)
		}
	}
	f(2, 3)
	f(2, 4)
	f(3, 5)
}

func TestRefusedPlacing(t *testing.T) {
	w := newManaged(t, 2, 3)
	w.place(pinRequest("acme", "n1", true))
	w.apply(ringstate.Drain{Node: "n3", On: true})
	slot, neighbour := w.state.Placement.Pins[0].Slot, ""
	hasher, _ := ring.NewHasher(w.state.Settings)
	for i := 0; neighbour == ""; i++ {
		if key := fmt.Sprint("k", i); ring.Bits(8).SlotOf(hasher.Hash([]byte(key))) == slot {
			neighbour = key
		}
	}
	f := func(ask api.PlanRequest, want api.Code) {
		t.Helper()
		if made, problem := Propose(w.state, ask, nil); problem != nil || len(made.Plan.Blocked) != 1 || made.Plan.Blocked[0].Code != want {
			t.Errorf("%+v: %v, %+v; want %s", ask, problem, made.Plan.Blocked, want)
		}
	}
	move := func(slot ring.Slot, node api.NodeID) api.PlanRequest {
		return api.PlanRequest{Move: []api.SlotMove{{Slot: slot, Node: node}}}
	}
	f(pinRequest(neighbour, "n2", false), api.CodeConflict)
	f(pinRequest("other", "n3", false), api.CodeConflict)
	f(pinRequest("other", "n9", false), api.CodeNodeUnknown)
	f(pinRequest("other", "n2", true), api.CodeNoNodes)
	f(api.PlanRequest{Unpin: []string{"other"}}, api.CodeConflict)
	f(api.PlanRequest{Balance: true, Apply: true}, api.CodeConflict) // the load is not known
	f(move(slot, "n2"), api.CodeConflict)
	f(move((slot+1)%256, "n1"), api.CodeConflict)
	f(move(256, "n2"), api.CodeInvalid)
	w = newWorld(t)
	w.register("n1", api.OnDownWait)
	f(move(1, "n1"), api.CodeUnsupported)
	f(pinRequest("acme", "n1", false), api.CodeUnsupported)
}

// TestMovedSlotsStay: a plan neither undoes moves by hand nor makes up for them, until an operator asks for equal numbers.
func TestMovedSlotsStay(t *testing.T) {
	w := newManaged(t, 2, 4)
	var ask api.PlanRequest
	for slot := range ring.Slot(100) {
		ask.Move = append(ask.Move, api.SlotMove{Slot: slot, Node: "n1"})
	}
	w.place(ask)
	if plan := w.place(api.PlanRequest{}); plan.Changes {
		t.Errorf("the next plan moves %d slots", plan.Moved)
	}
	exceptions := map[ring.Slot]bool{}
	for slot := range w.state.Ring().Homes() {
		exceptions[slot] = true
	}
	w.join("n5", "")
	w.finish()
	for slot := range exceptions {
		w.expectPrimary(slot, "n1", true)
	}
	w.place(api.PlanRequest{Rebalance: true})
	if _, primaries := w.wanted(); w.state.Placement.HasHomes() || primaries["n1"] > 52 || len(exceptions) < 50 {
		t.Errorf("after %d exceptions and a rebalance: %v", len(exceptions), primaries)
	}
}

func TestCancelledPin(t *testing.T) {
	w := newManaged(t, 1, 2)
	w.place(pinRequest("acme", "n1", true))
	if w.apply(ringstate.Cancel{Change: w.state.History().NewestChange()}); len(w.state.Placement.Pins) > 0 {
		t.Errorf("pins: %+v", w.state.Placement.Pins)
	}
}

// TestExceptionsConverge is TestManagedClusterConverges with pins, moves by hand and rounds of balancing.
func TestExceptionsConverge(t *testing.T) {
	for seed := range uint64(tier.Size(2, 9)) {
		random := rand.New(rand.NewPCG(seed, 4))
		w := newManaged(t, 1+int(seed)%3, 5, "a", "b", "c")
		for range 40 {
			if random.IntN(2) == 0 {
				w.try(w.randomCommand(random))
			} else if random.IntN(4) == 0 {
				w.heal()
				w.finish()
			}
			if made, problem := ProposeWithLoads(w.state, randomPlacing(random), nil, w.loadsOn("n1")); problem == nil && made.Plan.Changes {
				w.apply(made.Command)
			}
			if random.IntN(3) == 0 {
				w.now = w.now.Add(policy.Delay)
				w.settle()
				w.unblock()
			}
			w.reconcile(random.IntN(200))
		}
		w.apply(ringstate.Settings{Balance: new(api.BalanceLoad)}) // so that the exceptions stay
		w.heal()
		w.finish()
		w.expectSettled(seed)
	}
}

func randomPlacing(random *rand.Rand) api.PlanRequest {
	node, key := api.NodeID(fmt.Sprint("n", 1+random.IntN(5))), fmt.Sprint("k", random.IntN(4))
	return []api.PlanRequest{
		pinRequest(key, node, random.IntN(4) == 0), {Unpin: []string{key}}, {Balance: true},
		{Move: []api.SlotMove{{Slot: ring.Slot(random.IntN(256)), Node: node}}},
	}[random.IntN(4)]
}

func (w *world) expectSettled(seed uint64) {
	w.t.Helper()
	l, pinned := newLayout(w.state, current(w.state).Owners, nil), pinnedSlots(w.state)
	for _, slot := range w.state.Ring().SlotsSince(0, true) {
		row := w.state.Slots.Wanted(slot.Slot)
		zones := map[string]bool{}
		for _, index := range row {
			zones[l.zoneOf(index)] = true
		}
		isPinned := pinned[slot.Slot] != ""
		if len(zones) != w.state.Settings.Replicas || len(slot.ISR) != len(row) || slot.Primary != slot.Want[0] ||
			isPinned && slot.Primary != pinned[slot.Slot] || !isPinned && l.kept[slot.Primary] && slices.ContainsFunc(row, func(i ring.NodeIndex) bool { return !l.isKept(i) }) {
			w.t.Fatalf("seed %d: %+v, pins %+v", seed, slot, w.state.Placement.Pins)
		}
	}
	var snapshot bytes.Buffer
	if err := w.state.Encode(&snapshot); err != nil {
		w.t.Fatal(err)
	}
	decoded, err := fsm.DecodeState(&snapshot)
	if err != nil || !slices.Equal(decoded.Placement.Pins, w.state.Placement.Pins) || !slices.Equal(evenTable(decoded).Owners, evenTable(w.state).Owners) {
		w.t.Errorf("seed %d: the snapshot has other exceptions: %v", seed, err)
	}
}

package planner

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

var replaceTimes = ReplaceTimes{Any: 10 * time.Minute}

// newLenders returns a cluster that lends, with the nodes n1, n2 and so on.
func newLenders(t *testing.T, nodes int) *world {
	w := newWorld(t)
	w.apply(fsm.Level{Level: api.CacheLevel})
	for i := range nodes {
		w.joinAs(api.NodeID(fmt.Sprint("n", i+1)), api.OnDownReset)
	}
	w.wait(policy.Delay)
	return w
}

func (w *world) joinAs(id api.NodeID, onDown api.OnDown) {
	w.t.Helper()
	w.apply(ringstate.Register{Registration: api.Registration{ID: id, Address: string(id) + ":80", OnDown: onDown}})
}

// wait lets time pass, and does what the leader does then.
func (w *world) wait(lasts time.Duration) {
	w.t.Helper()
	w.now = w.now.Add(lasts)
	for _, out := range NodesToReplace(w.state, replaceTimes, w.now, 16) {
		w.apply(out)
	}
	w.settle()
	if err := w.state.Check(); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) primaries() (ids []api.NodeID) {
	for slot := range w.state.Slots.Count() {
		ids = append(ids, w.state.Ring().SlotConfig(ring.Slot(slot)).Primary)
	}
	return ids
}

// expectMoves fails if a slot has moved since before, and is not allowed to. It returns how many have moved.
func (w *world) expectMoves(before []api.NodeID, isAllowed func(slot int, from, to api.NodeID) bool) (moved int) {
	w.t.Helper()
	for slot, to := range w.primaries() {
		if to == before[slot] {
			continue
		}
		moved++
		if !isAllowed(slot, before[slot], to) {
			w.t.Fatalf("slot %d has moved from %q to %q", slot, before[slot], to)
		}
	}
	return moved
}

func (w *world) expectRing(want []api.NodeID) {
	w.t.Helper()
	w.expectMoves(want, func(int, api.NodeID, api.NodeID) bool { return false })
}

func TestOneVersionMarksAndLends(t *testing.T) {
	w := newLenders(t, 5)
	before := w.primaries()
	for _, id := range []api.NodeID{"n1", "n2", "n3", "n4"} { // more than the governor allows
		version, held := w.state.Number, w.state.Slots.Held()[w.state.Nodes.Get(id).Index]
		w.setStatus(id, api.NodeDown)
		change, _ := w.state.History().Change(w.state.History().NewestChange())
		if w.state.Number != version+1 || slices.Contains(w.primaries(), id) || change.Status != api.ChangeDone || change.Progress.Done != held {
			t.Fatalf("%s had %d slots at version %d; at %d its change is %+v", id, held, version, w.state.Number, change)
		}
	}
	for _, id := range []api.NodeID{"n2", "n4", "n1", "n3"} {
		w.setStatus(id, api.NodeUp)
		w.wait(policy.Delay)
	}
	w.expectRing(before)
}

func TestNodeGetsExactlyWhatItHasLent(t *testing.T) {
	w := newLenders(t, 5)
	w.setStatus("n1", api.NodeDown)
	withoutFirst := w.primaries()
	w.setStatus("n2", api.NodeDown)
	w.setStatus("n2", api.NodeUp)
	w.wait(policy.Delay)
	w.expectRing(withoutFirst)
}

func TestJoinerGetsItsShareOfLentSlots(t *testing.T) {
	w := newLenders(t, 2)
	w.setStatus("n1", api.NodeDown)
	w.joinAs("n3", api.OnDownReset)
	w.wait(policy.Delay)
	if held := w.state.Slots.Held()[w.state.Nodes.Get("n3").Index]; held < 115 || held > 141 {
		t.Errorf("one of two nodes that are up has %d of 256 slots", held)
	}
}

func TestSlotsOutlastTheLossOfAllNodes(t *testing.T) {
	w := newLenders(t, 3)
	before := w.primaries()
	for _, id := range []api.NodeID{"n1", "n2", "n3"} {
		w.setStatus(id, api.NodeDown)
	}
	w.wait(time.Hour)
	w.setStatus("n2", api.NodeUp)
	w.expectHeld("n1:0", "n2:256", "n3:0") // at once
	w.setStatus("n1", api.NodeUp)
	w.setStatus("n3", api.NodeUp)
	w.wait(policy.Delay)
	w.expectRing(before)
}

func TestLendingEnds(t *testing.T) {
	f := func(name string, end func(*world), want ...string) {
		t.Run(name, func(t *testing.T) {
			w := newLenders(t, 5)
			before := w.primaries()
			w.apply(ringstate.Status{Transitions: []ringstate.Transition{{Node: "n1", Session: w.state.Nodes.Get("n1").Session, Status: api.NodeDown, Left: name == "stopped"}}})
			lent := w.primaries()
			end(w)
			w.expectHeld(want...)
			if twice := w.expectMoves(lent, func(slot int, _, _ api.NodeID) bool { return before[slot] == "n1" }); twice > 10 || len(w.state.Slots.Lent()) > 0 {
				t.Errorf("%d of 52 slots have moved twice, and %v are still lent", twice, w.state.Slots.Lent())
			}
		})
	}
	others := []string{"n2:64", "n3:64", "n4:64", "n5:64"}
	f("failed", func(w *world) { w.wait(replaceTimes.Any) }, append([]string{"n1:0"}, others...)...)
	f("stopped", func(w *world) { w.wait(replaceTimes.Any) }, others...)
	f("removed", func(w *world) { w.apply(ringstate.Remove{Node: "n1"}); w.wait(0) }, others...)
	f("removed by a plan", func(w *world) { w.place(api.PlanRequest{Remove: []api.NodeID{"n1"}}) }, others...)
}

func TestRemovalLeavesNoSlotWithoutNode(t *testing.T) {
	w := newLenders(t, 3)
	w.apply(ringstate.Remove{Node: "n1"})
	if slices.Contains(w.primaries(), "") {
		t.Error("slots have no node until the next plan")
	}
}

func TestMaintenanceDelaysLending(t *testing.T) {
	w := newLenders(t, 2)
	before := w.primaries()
	w.maintain("n1", time.Minute)
	w.setStatus("n1", api.NodeDown)
	w.wait(time.Second)
	w.expectRing(before)
	w.wait(time.Minute)
	w.expectHeld("n1:0", "n2:256")
	w.setStatus("n1", api.NodeUp)
	w.wait(policy.Delay)
	w.expectRing(before)
}

func TestNodesThatWaitDoNotBorrow(t *testing.T) {
	w := newLenders(t, 2)
	w.joinAs("w1", api.OnDownWait)
	w.wait(policy.Delay)
	w.setStatus("n1", api.NodeDown)
	w.wait(time.Second)
	w.expectHeld("n1:0", "n2:171", "w1:85")
	w.setStatus("n2", api.NodeDown)
	w.wait(policy.EvictWindow)
	w.expectHeld("n1:0", "n2:0", "w1:256")
	w.setStatus("n1", api.NodeUp)
	w.wait(policy.Delay)
	w.expectHeld("n1:0", "n2:0", "w1:256") // these slots have moved for good
}

func TestZoneMovesNoSlot(t *testing.T) {
	w := newLenders(t, 0)
	w.joinAs("w1", api.OnDownWait)
	w.wait(policy.Delay)
	w.joinAs("w2", api.OnDownWait)
	w.wait(policy.Delay)
	w.apply(ringstate.Patch{Node: "w2", Patch: api.NodePatch{Zone: new("a")}})
	w.wait(0)
	w.place(api.PlanRequest{Add: []api.PlanAdd{{ID: "w2", Zone: "b"}}})
	w.expectHeld("w1:256", "w2:0")
}

func TestUpgradeLendsTheSlotsThatTheGovernorHolds(t *testing.T) {
	w := newWorld(t)
	for _, id := range []api.NodeID{"n1", "n2", "n3"} {
		w.joinAs(id, api.OnDownReset)
	}
	w.wait(policy.Delay)
	w.down("n1")
	w.down("n2")
	w.wait(0)
	w.apply(fsm.Level{Level: api.CacheLevel})
	w.expectHeld("n1:0", "n2:0", "n3:256")
	if held := w.state.History().HeldChanges(); len(held) > 0 {
		t.Errorf("change %d is still held", held[0].ID)
	}
}

func TestPinInModeNone(t *testing.T) {
	w := newLenders(t, 3)
	if plan := w.place(pinRequest("acme", "n3", true)); plan.LeavesState == 0 {
		t.Errorf("the plan does not say that state stays behind: %+v", plan)
	}
	pinned := w.primaries()
	for _, id := range []api.NodeID{"n1", "n3"} {
		w.setStatus(id, api.NodeDown)
		if held := w.state.Slots.Held()[w.state.Nodes.Get("n3").Index]; held > 1 {
			t.Errorf("the node that is kept for one key has %d slots", held)
		}
		w.setStatus(id, api.NodeUp)
		w.wait(policy.Delay)
		w.expectRing(pinned)
	}
	w.setStatus("n3", api.NodeDown)
	w.joinAs("n4", api.OnDownReset)
	w.wait(policy.Delay)
	w.setStatus("n3", api.NodeUp)
	w.wait(policy.Delay)
	w.expectPrimary(w.state.Placement.Pins[0].Slot, "n3", true)
}

// TestNodesGetTheirSlotsBack lets nodes join, fail, stop, drain, return and leave at random. Each event may move only its own slots.
// Whenever all nodes are back and none has joined or gone, the primaries are as before. A member that starts from a snapshot before
// each event must reach the same bytes.
func TestNodesGetTheirSlotsBack(t *testing.T) {
	for seed := range uint64(tier.Size(4, 60)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 17))
			w := newLenders(t, 2+random.IntN(7))
			w.apply(ringstate.Settings{Cache: new(seed%2 == 0)})
			for range 6 {
				before, hasChanged := w.primaries(), false
				for range 1 + random.IntN(12) {
					twin, eventSeed := w.fromSnapshot(), random.Uint64()
					hasChanged = w.randomEvent(rand.New(rand.NewPCG(eventSeed, 0))) || hasChanged
					twin.randomEvent(rand.New(rand.NewPCG(eventSeed, 0)))
					if !bytes.Equal(w.snapshot(), twin.snapshot()) {
						t.Fatal("a member that has started from a snapshot has other bytes")
					}
				}
				w.bringAllBack()
				if !hasChanged {
					w.expectRing(before)
				}
				w.expectEven()
			}
		})
	}
}

func (w *world) snapshot() []byte {
	var encoded bytes.Buffer
	if err := w.state.Encode(&encoded); err != nil {
		w.t.Fatal(err)
	}
	return encoded.Bytes()
}

func (w *world) fromSnapshot() *world {
	state, err := fsm.DecodeState(bytes.NewReader(w.snapshot()))
	if err != nil {
		w.t.Fatal(err)
	}
	return &world{t: w.t, state: state, now: w.now, seen: FirstSeen(w.state, w.seen, w.now)}
}

// randomEvent lets something happen to a node, and checks which slots move. It reports whether a node has joined or gone.
func (w *world) randomEvent(random *rand.Rand) (hasChanged bool) {
	nodes := w.state.Nodes.List()
	node := nodes[random.IntN(len(nodes))]
	id, before, unlent := node.Registration.ID, w.primaries(), w.state.Ring().UnlentTable()
	wasServed := !slices.ContainsFunc(before, func(id api.NodeID) bool { return !w.state.Nodes.Get(id).Schedulable() })
	isAllowed := func(_ int, from, to api.NodeID) bool { return from == id }
	switch dice := random.IntN(20); {
	case dice == 0 && wasServed:
		id, hasChanged = api.NodeID(fmt.Sprint("j", w.state.Index)), true
		w.joinAs(id, api.OnDownReset)
		isAllowed = func(_ int, _, to api.NodeID) bool { return to == id }
	case dice == 1 && wasServed && len(nodes) > 2:
		hasChanged = w.try(ringstate.Remove{Node: id}).Problem == nil
		isAllowed = func(slot int, from, _ api.NodeID) bool { return from == id || unlent.Owners[slot] == node.Index }
	case dice < 6 && !node.Draining:
		w.try(ringstate.Drain{Node: id, On: true})
	case dice < 12 && node.Status != api.NodeDown:
		w.apply(ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: node.Session, Status: api.NodeDown, Left: dice%2 == 0}}})
	default:
		lenders := w.lendersOfSlots()
		w.bringBack(node)
		isAllowed = func(slot int, _, to api.NodeID) bool {
			return to == id && (!wasServed || slices.Contains(lenders[slot], id))
		}
	}
	w.wait(policy.Delay)
	w.expectMoves(before, isAllowed)
	return hasChanged
}

func (w *world) lendersOfSlots() (lenders [][]api.NodeID) {
	for slot := range w.state.Slots.Count() {
		lenders = append(lenders, w.state.Slots.At(ring.Slot(slot)).Lenders)
	}
	return lenders
}

func (w *world) bringBack(node *ringstate.Node) {
	w.setStatus(node.Registration.ID, api.NodeUp)
	w.apply(ringstate.Drain{Node: node.Registration.ID})
}

func (w *world) bringAllBack() {
	for _, node := range w.state.Nodes.List() {
		w.bringBack(node)
	}
	w.wait(policy.Delay)
}

func (w *world) expectEven() {
	w.t.Helper()
	nodes, held := w.state.Nodes.List(), w.state.Slots.Held()
	for _, node := range nodes {
		if extra := held[node.Index] - w.state.Slots.Count()/len(nodes); extra != 0 && extra != 1 {
			w.t.Fatalf("all nodes are back, and have %v slots", held)
		}
	}
}

func TestFlappingNodeHasOnePendingChange(t *testing.T) {
	w := newLenders(t, 3)
	w.joinAs("new", api.OnDownReset)
	w.maintain("n2", time.Hour)
	for _, id := range []api.NodeID{"n1", "n2", "new"} {
		for i := range 10 {
			w.setStatus(id, []api.NodeStatus{api.NodeDown, api.NodeUp}[i%2])
			pending := slices.DeleteFunc(w.state.History().Pending(), func(change *history.Change) bool { return change.Node != id })
			if len(pending) > 1 {
				t.Fatalf("%s has %d pending changes", id, len(pending))
			}
		}
	}
	w.wait(policy.Delay)
	w.expectEven()
}

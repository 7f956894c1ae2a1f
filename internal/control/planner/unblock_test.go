package planner

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

const unblockAfter = 10 * time.Second

// unblock applies detours until there is none, and returns how many there were.
func (w *world) unblock() (count int) {
	w.t.Helper()
	for {
		found, detour := Unblock(w.state, unblockAfter, w.now)
		if !found {
			return count
		}
		if count++; count > 100 {
			w.t.Fatalf("detours without end; the last is of %d slots around %v", detour.Slots, detour.Around)
		}
		w.apply(detour.Command)
	}
}

// heldBy returns how many slots a node has in sync.
func (w *world) heldBy(id string) (count int) {
	for slot := range w.state.Slots.Count() {
		if w.state.Ring().SlotConfig(ring.Slot(slot)).Holds(api.NodeID(id)) {
			count++
		}
	}
	return count
}

// expectDone checks that the newest change has ended, and that every slot has its copies on nodes that are up.
func (w *world) expectDone(copies int) {
	w.t.Helper()
	if change, _ := w.state.History().Change(w.state.History().NewestChange()); change.Status != api.ChangeDone {
		w.t.Errorf("the change is %+v", change.API())
	}
	for slot := range w.state.Slots.Count() {
		if w.state.Ring().CopiesUp(ring.Slot(slot)) != copies {
			w.t.Fatalf("want %d copies: %+v", copies, w.state.Ring().SlotConfig(ring.Slot(slot)))
		}
	}
}

func TestDrainDoesNotWaitForANodeThatIsDown(t *testing.T) {
	f := func(replicas int, drainFirst bool) {
		t.Helper()
		w := newManaged(t, replicas, 5)
		if drainFirst {
			w.apply(ringstate.Drain{Node: "n5", On: true})
			w.settle()
			w.reconcile(100)
		}
		w.down("n3")
		if !drainFirst {
			w.apply(ringstate.Drain{Node: "n5", On: true})
			w.settle()
		}
		w.reconcile(1 << 20)
		if w.unblock() != 0 || w.heldBy("n5") == 0 {
			t.Errorf("after a moment, n5 has %d slots", w.heldBy("n5"))
		}
		w.now = w.now.Add(unblockAfter)
		if w.unblock() != 1 {
			t.Error("the drain is not planned again")
		}
		w.reconcile(1 << 20)
		if held := w.heldBy("n5"); held != 0 {
			t.Errorf("%d replicas, drained first: %v: n5 still has %d slots", replicas, drainFirst, held)
		}
		if running := w.state.History().RunningChanges(); len(running) > 0 {
			t.Errorf("the drain is %+v", running[0].API())
		}
		if places, _ := w.wanted(); places["n3"] == 0 {
			t.Error("n3 lost all its places, not only those that the drain waited for")
		}
	}
	f(1, true)
	f(2, false)
	f(2, true)
	f(3, false)
	f(3, true)
}

// TestDrainWhileReplicasAreAdded: a node goes down, another is drained, and the number of replicas rises, in any order. One detour for
// each change is enough to empty the drained node.
func TestDrainWhileReplicasAreAdded(t *testing.T) {
	for _, order := range []string{"add down drain", "add drain down", "down add drain", "down drain add", "drain add down", "drain down add"} {
		w := newManaged(t, 2, 5)
		for step := range strings.FieldsSeq(order) {
			switch step {
			case "add":
				w.setReplicas(3)
			case "down":
				w.down("n5")
			case "drain":
				w.apply(ringstate.Drain{Node: "n1", On: true})
				w.settle()
			}
			w.reconcile(100)
		}
		w.now = w.now.Add(unblockAfter)
		if detours := w.unblock(); detours > 2 {
			t.Errorf("%s: %d detours", order, detours)
		}
		w.reconcile(1 << 20)
		if held := w.heldBy("n1"); held != 0 {
			t.Errorf("%s: n1 still has %d slots", order, held)
		}
	}
}

// TestMaintenanceKeepsPlaces: a join waits for a node in maintenance, a drain does not.
func TestMaintenanceKeepsPlaces(t *testing.T) {
	w := newManaged(t, 2, 4)
	w.apply(ringstate.Maintenance{Node: "n3", For: api.Duration(time.Hour)})
	w.down("n3")
	w.join("n5", "")
	w.now = w.now.Add(unblockAfter)
	w.settle()
	w.reconcile(1 << 20)
	before, _ := w.wanted()
	if w.unblock() != 0 {
		t.Error("the join took places of n3")
	}
	times := ReplaceTimes{Any: time.Minute, Moving: unblockAfter}
	waits := Waits(w.state, w.state.History().NewestChange(), times, w.now)
	if len(waits) != 1 || waits[0].Until == nil || waits[0].Until.Sub(w.now) < 50*time.Minute {
		t.Errorf("the join waits for %+v", waits)
	}
	w.apply(ringstate.Drain{Node: "n1", On: true})
	w.settle()
	w.reconcile(1 << 20)
	w.unblock()
	w.reconcile(1 << 20)
	if after, _ := w.wanted(); w.heldBy("n1") > 0 || after["n3"] == 0 || after["n3"] >= before["n3"] {
		t.Errorf("n1 has %d slots, n3 should have %d, before %d", w.heldBy("n1"), after["n3"], before["n3"])
	}
}

// TestNoMoveWaitsInSilence: whatever nodes are down or draining, once the primaries have taken all steps, either no copy waits
// to leave its node, or the changes say for which nodes they wait and what an operator can do.
func TestNoMoveWaitsInSilence(t *testing.T) {
	ended, waiting := 0, 0
	for seed := range uint64(tier.Size(20, 60)) {
		random := rand.New(rand.NewPCG(seed, 5))
		w := newManaged(t, 1+int(seed)%3, 5, "a", "b")
		for range 1 + random.IntN(5) {
			w.try(w.randomCommand(random))
			w.settle()
			w.reconcile(random.IntN(100))
		}
		w.now = w.now.Add(policy.EvictWindow)
		for w.settle() >= 0 {
		}
		w.unblock()
		w.reconcile(1 << 20)
		told := false
		for _, change := range w.state.History().RunningChanges() {
			for _, wait := range Waits(w.state, change.ID, ReplaceTimes{Any: time.Hour, Moving: unblockAfter}, w.now) {
				told = true
				if wait.Slots == 0 || wait.Next == "" || wait.Until != nil && !wait.Until.After(w.now) {
					t.Errorf("seed %d: %+v", seed, wait)
				}
			}
		}
		for slot := range w.state.Slots.Count() {
			is := w.state.Ring().SlotConfig(ring.Slot(slot))
			extra := len(holdersUp(w.state, ring.Slot(slot))) > 0 && len(is.ISR) > len(is.Want)
			if extra && !told {
				t.Fatalf("seed %d: slot %+v waits, and no change says why: %+v", seed, is, w.state.Nodes.List())
			}
		}
		if told {
			waiting++
		} else {
			ended++
		}
	}
	if ended == 0 || waiting == 0 {
		t.Errorf("%d times all moves ended, %d times one waited", ended, waiting)
	}
}

// TestJoinDoesNotWaitForANodeThatIsDown: the copies that were to leave stay in place of those that are missing.
func TestJoinDoesNotWaitForANodeThatIsDown(t *testing.T) {
	w := newManaged(t, 2, 4)
	w.down("n3")
	w.join("n5", "")
	w.now = w.now.Add(unblockAfter)
	w.settle()
	w.unblock()
	w.reconcile(1 << 20)
	if places, _ := w.wanted(); places["n5"] < 90 || places["n3"] == 0 {
		t.Errorf("wanted: %v", places)
	}
	for _, slot := range w.state.Ring().SlotsSince(0, true) {
		if len(slot.ISR) > 2 || len(slot.ISR) == 2 && !slot.Holds(slot.Want[0]) {
			t.Fatalf("a copy cannot leave: %+v", slot)
		}
	}
}

// TestDrainWaitsForACopy: of three nodes one is down and one is drained. The last one must not end up with the only copies.
func TestDrainWaitsForACopy(t *testing.T) {
	const kept = 171 // slots that n2 had before
	start := func() *world {
		w := newManaged(t, 2, 3)
		w.down("n1")
		w.apply(ringstate.Drain{Node: "n2", On: true})
		w.settle()
		w.now = w.now.Add(unblockAfter)
		w.unblock()
		w.reconcile(1 << 20)
		if held := w.heldBy("n2"); held != kept {
			t.Fatalf("n2 has %d slots", held)
		}
		w.apply(ringstate.MarkOut{Node: "n1", Session: w.state.Nodes.Get("n1").Session})
		w.settle()
		w.unblock()
		w.reconcile(1 << 20)
		if held := w.heldBy("n2"); held != kept {
			t.Fatalf("after n1 is out, n2 has %d slots", held)
		}
		return w
	}
	finish := func(w *world, copies int) {
		t.Helper()
		w.now = w.now.Add(policy.Delay)
		for w.settle() >= 0 {
		}
		w.unblock()
		w.reconcile(1 << 20)
		if held := w.heldBy("n2"); held != 0 {
			t.Errorf("n2 still has %d slots", held)
		}
		w.expectDone(copies)
	}
	back := start()
	back.try(ringstate.Status{Transitions: []ringstate.Transition{{Node: "n1", Session: back.state.Nodes.Get("n1").Session, Status: api.NodeUp}}})
	finish(back, 2)
	more := start()
	more.join("n4", "")
	finish(more, 2)
	fewer := start()
	fewer.apply(ringstate.Remove{Node: "n1"})
	finish(fewer, 1)
	undrained := start()
	undrained.apply(ringstate.Drain{Node: "n2"})
	undrained.now = undrained.now.Add(policy.Delay)
	undrained.settle()
	undrained.unblock()
	undrained.reconcile(1 << 20)
	undrained.expectDone(2)
}

package planner

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// newAuto returns a cluster with the default numbers, whose nodes have started together.
func newAuto(t *testing.T, nodes int) *world {
	w := newManaged(t, 1, 0)
	w.apply(ringstate.Settings{AutoReplicas: true, AutoMinInSync: true})
	for i := range nodes {
		w.join(fmt.Sprint("n", i+1), "")
	}
	w.planAll()
	return w
}

func (w *world) planAll() {
	w.now = w.now.Add(policy.Delay)
	for w.settle() >= 0 {
	}
}

func (w *world) expectNumbers(replicas, minInSync int) {
	w.t.Helper()
	if is := w.state.Settings; is.Replicas != replicas || max(1, is.MinInSync) != minInSync {
		w.t.Errorf("replicas=%d and min-in-sync=%d, want %d and %d", is.Replicas, is.MinInSync, replicas, minInSync)
	}
	if err := w.state.Check(); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) expectNoneDegraded() {
	w.t.Helper()
	if found, _ := Degraded(w.state, ReplaceTimes{}, nil, w.now); found != nil {
		w.t.Error(found.Summary)
	}
}

func TestNumbersRiseWithTheNodes(t *testing.T) {
	newAuto(t, 3).expectNumbers(3, 2)

	w := newAuto(t, 1)
	for i, want := range [][2]int{{1, 1}, {2, 1}, {3, 2}, {3, 2}} {
		w.expectNoneDegraded()
		w.expectNumbers(want[0], want[1])
		w.join(fmt.Sprint("n", i+2), "")
		w.planAll()
		w.reconcile(200)
		w.expectNoneDegraded()
		w.expectNumbers(min(3, i+2), want[1]) // some copies are missing
		w.reconcile(1 << 20)
	}
}

func TestOnlyOperatorsLowerTheNumbers(t *testing.T) {
	f := func(name string, change func(*world), replicas, minInSync int) {
		t.Run(name, func(t *testing.T) {
			w := newAuto(t, 3)
			before := w.state
			change(w)
			w.planAll()
			w.expectNumbers(replicas, minInSync)
			if note := LowerNumbers(before, w.state); strings.Contains(note, "min-in-sync=1") != (minInSync == 1) {
				t.Errorf("the note is %q", note)
			}
		})
	}
	f("out", func(w *world) { w.out("n2"); w.out("n3") }, 3, 2)
	f("full disk", func(w *world) { w.apply(ringstate.Drain{Node: "n3", On: true, DiskFull: true}) }, 3, 2)
	f("drain", func(w *world) { w.apply(ringstate.Drain{Node: "n3", On: true}) }, 2, 1)
	f("evict", func(w *world) { w.apply(ringstate.Evict{Node: "n3"}) }, 2, 1)
	f("remove", func(w *world) { w.down("n3"); w.apply(ringstate.Remove{Node: "n3"}) }, 2, 1)
	f("plan", func(w *world) { w.apply(w.propose(api.PlanRequest{Drain: []api.NodeID{"n3"}}).Command) }, 2, 1)
	f("cancelled drain", func(w *world) {
		drain := w.apply(ringstate.Drain{Node: "n3", On: true})
		w.planAll()
		w.apply(ringstate.Cancel{Change: drain.Change})
	}, 3, 2)
}

func TestChosenNumbersStay(t *testing.T) {
	w := newAuto(t, 3)
	w.setReplicas(2)
	w.join("n4", "")
	w.planAll()
	w.reconcile(1 << 20)
	w.expectNumbers(2, 1)

	w.apply(ringstate.Settings{AutoReplicas: true, MinInSync: new(1)})
	w.planAll()
	w.reconcile(1 << 20)
	w.expectNumbers(3, 1)

	w.apply(ringstate.Settings{MinInSync: new(2)})
	for _, id := range []api.NodeID{"n2", "n3", "n4"} {
		w.apply(ringstate.Drain{Node: id, On: true})
		w.planAll()
		w.reconcile(1 << 20)
	}
	w.expectNumbers(2, 2)
}

// TestNumbersFollowRandomChanges also checks that a drain is done only when its node holds nothing.
func TestNumbersFollowRandomChanges(t *testing.T) {
	for seed := range uint64(tier.Size(3, 20)) {
		random, w := rand.New(rand.NewPCG(seed, 5)), newAuto(t, 5)
		for range 60 {
			w.try(w.randomCommand(random))
			if random.IntN(2) == 0 {
				unfinished := append(w.state.History().Pending(), w.state.History().RunningChanges()...)
				w.planAll()
				w.unblock()
				w.reconcile(random.IntN(600))
				w.expectDrained(unfinished)
			}
			if err := w.state.Check(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		w.heal()
		w.reconcile(1 << 20)
		w.expectNumbers(3, 2)
		w.expectNoneDegraded()
	}
}

func (w *world) expectDrained(changes []*history.Change) {
	w.t.Helper()
	for _, was := range changes {
		change, _ := w.state.History().Change(was.ID)
		node := w.state.Nodes.Get(change.Node)
		if change.EmptiesNode() && change.Status == api.ChangeDone && node.Draining && w.state.Slots.InSync()[node.Index] > 0 {
			w.t.Fatalf("%s holds %d slots after %+v", change.Node, w.state.Slots.InSync()[node.Index], change.API())
		}
	}
}

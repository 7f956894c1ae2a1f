package planner

import (
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// restore restores the present state, and lets some nodes register and report.
func (w *world) restore(reporting ...string) {
	w.t.Helper()
	restore, err := fsm.NewRestore(w.state, false)
	if err != nil {
		w.t.Fatal(err)
	}
	w.apply(restore)
	for _, id := range reporting {
		w.report(id)
	}
}

func (w *world) report(id string) {
	w.t.Helper()
	w.join(id, "")
	w.apply(ringstate.Report{Node: api.NodeID(id), Session: w.state.Nodes.Get(api.NodeID(id)).Session})
}

func TestRemovalNeedsProof(t *testing.T) {
	f := func(name string, before func(*world), removed, unheard string, isRefused bool) {
		t.Helper()
		w := newManaged(t, 2, 3)
		before(w)
		var ids []api.NodeID
		for id := range strings.FieldsSeq(removed) {
			ids = append(ids, api.NodeID(id))
		}
		problem := CheckRemoval(w.state, ids, func(id api.NodeID) bool { return string(id) != unheard })
		if problem == nil {
			problem = w.try(ringstate.Remove{Node: ids[0]}).Problem
		}
		if problem != nil != isRefused {
			t.Errorf("%s: %v", name, problem)
		}
	}
	nothing := func(*world) {}
	f("the others beat", nothing, "n1", "", false)
	f("the node itself is silent", nothing, "n1", "n1", false)
	f("another node is silent, or the leader is new", nothing, "n1", "n3", true)
	f("another node is down", func(w *world) { w.down("n3") }, "n2", "", true)
	f("both replicas go", nothing, "n1 n2", "", true)
	f("another node has not reported", func(w *world) { w.restore("n1", "n2") }, "n1", "", true)
	f("all have reported", func(w *world) { w.restore("n1", "n2", "n3") }, "n1", "", false)
}

func TestDrainWaitsForReports(t *testing.T) {
	w := newManaged(t, 2, 3)
	w.restore("n1", "n2")
	w.down("n3")
	drain := w.apply(ringstate.Drain{Node: "n1", On: true}).Change
	w.planAll()
	waits := Waits(w.state, drain, ReplaceTimes{}, w.now)
	if change, _ := w.state.History().Change(drain); change.Status != api.ChangePending || len(waits) != 1 || waits[0].Node != "n3" {
		t.Errorf("the drain is %s, and waits for %+v", change.Status, waits)
	}
	if plan := w.propose(api.PlanRequest{Drain: []api.NodeID{"n2"}}).Plan; len(plan.Blocked) == 0 {
		t.Error("a plan drains a node whose slots are not known")
	}

	w.report("n3")
	w.planAll()
	w.reconcile(1 << 20)
	isHeld := slices.ContainsFunc(w.state.Ring().SlotsSince(0, true), func(slot api.SlotConfig) bool { return slot.Holds("n1") })
	if change, _ := w.state.History().Change(drain); change.Status != api.ChangeDone || isHeld {
		t.Errorf("after the report, the drain is %s, and n1 holds slots: %v", change.Status, isHeld)
	}
}

func TestDrainWithoutATakerIsNotDone(t *testing.T) {
	w := newManaged(t, 1, 2)
	drain := w.apply(ringstate.Drain{Node: "n1", On: true}).Change
	w.planAll()
	w.apply(ringstate.Remove{Node: "n2", Force: true})
	w.planAll()
	w.reconcile(1 << 20)
	if change, _ := w.state.History().Change(drain); change.Status == api.ChangeDone {
		t.Errorf("n1 holds %d slots after %+v", w.state.Slots.InSync()[w.state.Nodes.Get("n1").Index], change.API())
	}
}

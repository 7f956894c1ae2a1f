package planner

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestPlanSaysHowLongItTakes: the pace is that of the last change that moved slots. The first plan gave away empty slots.
func TestPlanSaysHowLongItTakes(t *testing.T) {
	w := newManaged(t, 2, 4)
	estimated := func() *api.PlanEstimate {
		t.Helper()
		proposal, problem := Propose(w.state, api.PlanRequest{Drain: []api.NodeID{"n4"}}, nil)
		if problem != nil {
			t.Fatal(problem)
		}
		return proposal.Plan.Estimate
	}
	if got := estimated(); got != nil {
		t.Errorf("without any move, the plan takes %v", got.Takes)
	}
	w.apply(ringstate.Drain{Node: "n1", On: true})
	w.settle()
	drain := w.state.History().NewestChange()
	w.now = w.now.Add(10 * time.Second)
	w.reconcile(1 << 20)
	change, _ := w.state.History().Change(drain)
	got := estimated()
	if got == nil || got.Change != drain || change.Status != api.ChangeDone {
		t.Fatalf("got %+v after %+v", got, change.API())
	}
	if takes := time.Duration(got.Takes); takes < 10*time.Second || takes > 30*time.Second {
		t.Errorf("the next drain takes %v, the last one of %d slots took 10 s", takes, change.Progress.Done)
	}
}

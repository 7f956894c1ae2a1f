package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestRollbackRestoresEverySlot(t *testing.T) {
	w := threeNodes(t)
	back := w.state.History().NewestChange()
	was := w.state.Ring().Table().Owners
	w.applyProposal(w.propose(api.PlanRequest{Add: []api.PlanAdd{{ID: "n9"}}, Weights: api.PlanWeight{"n2": 5}}))
	w.rollback(back)
	if !slices.Equal(w.state.Ring().Table().Owners, was) {
		t.Fatal("the ring is not as it was")
	}
	newest, _ := w.state.History().Change(w.state.History().NewestChange())
	if shown := newest.API(); shown.Kind != "rollback" || shown.Cause != fmt.Sprintf("rollback to change %d", back) {
		t.Errorf("history says %+v", shown)
	}
	if w.state.Nodes.Get("n2").Registration.Weight != 5 {
		t.Error("a rollback changed a weight")
	}
}

func (w *world) rollback(to api.ChangeID) api.RingPlan {
	w.t.Helper()
	proposal, problem := Rollback(w.state, to, w.toPlan())
	if problem != nil {
		w.t.Fatal(problem)
	}
	w.applyProposal(proposal)
	return proposal.Plan
}

// TestRollbackWithMissingNodes: it moves nothing until all nodes can take their slots. A node that registered again counts as the same.
func TestRollbackWithMissingNodes(t *testing.T) {
	w := threeNodes(t)
	back := w.state.History().NewestChange()
	was := slices.Clone(w.state.Ring().Table().Owners)
	w.apply(ringstate.Remove{Node: "n1", Force: true})
	w.settle()
	w.apply(ringstate.Drain{Node: "n2", On: true})
	w.settle()
	w.expectHeld("n2:0", "n3:256")
	_, problem := Rollback(w.state, back, nil)
	if problem == nil || !strings.HasSuffix(problem.Detail, "n1 was removed, n2 is drained") || !strings.Contains(problem.Next, "stead nodes undrain n2") {
		t.Errorf("got %+v", problem)
	}
	w.apply(ringstate.Drain{Node: "n2"})
	w.apply(ringstate.Register{Registration: api.Registration{ID: "n1", Address: "127.0.0.9:1"}})
	w.down("n3") // it has yet to give slots up
	w.rollback(back)
	if !slices.Equal(w.state.Ring().Table().Owners, was) {
		t.Fatal("the ring is not as it was")
	}
}

func TestRollbackRefusals(t *testing.T) {
	w := threeNodes(t)
	f := func(to api.ChangeID, code api.Code, next bool) {
		t.Helper()
		_, problem := Rollback(w.state, to, nil)
		if problem == nil || problem.Code != code || (problem.Next != "") != next {
			t.Errorf("change %d: %+v", to, problem)
		}
	}
	planned := w.state.History().NewestChange()
	w.apply(ringstate.Settings{NoKey: api.NoKeyAny})
	w.register("n4", api.OnDownWait)
	f(99, api.CodeChangeUnknown, false)
	f(1, api.CodeConflict, true)
	f(planned+2, api.CodeConflict, false)
	for range 1001 {
		w.apply(ringstate.Settings{NoKey: api.NoKeyReject})
		w.apply(ringstate.Settings{NoKey: api.NoKeyAny})
	}
	f(planned, api.CodeChangeGone, false)
}

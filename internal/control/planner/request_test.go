package planner

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// toPlan returns the pending changes that a plan made now would include.
func (w *world) toPlan() []api.ChangeID {
	now := policy
	now.Delay = 0
	return NextActions(w.state, now, nil, w.now).Plan
}

func (w *world) propose(ask api.PlanRequest) Proposal {
	w.t.Helper()
	if problem := ask.Validate(); problem != nil {
		w.t.Fatalf("%+v: %v", ask, problem)
	}
	proposal, problem := Propose(w.state, ask, w.toPlan())
	if problem != nil {
		w.t.Fatalf("%+v: %v", ask, problem)
	}
	return proposal
}

// applyProposal applies a plan, and compares the result with what the proposal said.
func (w *world) applyProposal(proposal Proposal) *history.Change {
	w.t.Helper()
	plan, before := proposal.Plan, w.state
	w.apply(proposal.Command)
	if err := w.state.Check(); err != nil {
		w.t.Fatalf("after %s: %v", plan.Cause, err)
	}
	diff := ring.Diff(before.Ring().Table(), w.state.Ring().Table())
	for i, node := range plan.Diff.Nodes {
		if node.After != nil && node.After.Address == "" {
			diff.Nodes[i].After.Address = "" // the plan was made before the node had an address
		}
	}
	if !reflect.DeepEqual(diff, plan.Diff) {
		w.t.Fatalf("%s: the plan said that it moves %d slots, but it moved %d, or other ones", plan.Cause, plan.Diff.Moved, diff.Moved)
	}
	if w.state.History().NewestChange() != before.History().NewestChange()+1 || w.state.Number > before.Number+1 {
		w.t.Fatalf("%s made more than one change or version", plan.Cause)
	}
	held := w.state.Slots.Held()
	for _, node := range plan.Nodes {
		is := 0
		if known := w.state.Nodes.Get(node.ID); known != nil {
			is = held[known.Index]
		}
		if is != node.After || (w.state.Nodes.Get(node.ID) == nil) != (node.Fate == "remove") {
			w.t.Fatalf("%s: node %+v holds %d slots", plan.Cause, node, is)
		}
	}
	change, problem := w.state.History().Change(w.state.History().NewestChange())
	if problem != nil || change.API().Cause != plan.Cause || change.Progress.Total != plan.Moved ||
		change.LeavesState != plan.LeavesState || change.Lossy != (plan.Lossy > 0) || change.Status != api.ChangeDone {
		w.t.Fatalf("the plan said %+v, history says %+v", plan, change)
	}
	return change
}

// TestProposalIsExact applies random plans and rollbacks to random states.
func TestProposalIsExact(t *testing.T) {
	for seed := range uint64(tier.Size(8, 40)) {
		random := rand.New(rand.NewPCG(seed, 7))
		w := newWorld(t)
		applied := 0
		for range 40 {
			switch random.IntN(4) {
			case 0:
				w.changeNode(random)
			case 1:
				w.now = w.now.Add(time.Duration(random.IntN(5)) * time.Second)
				w.settle()
			case 2:
				proposal := w.propose(w.randomRequest(random))
				if !proposal.Plan.Changes {
					continue
				}
				if proposal.Plan.Moved != proposal.Plan.Minimum {
					t.Errorf("seed %d: %s moves %d slots, the minimum is %d", seed, proposal.Plan.Cause, proposal.Plan.Moved, proposal.Plan.Minimum)
				}
				w.applyProposal(proposal)
				applied++
			case 3:
				to := 1 + random.Uint64N(uint64(w.state.History().NewestChange()))
				if proposal, problem := Rollback(w.state, api.ChangeID(to), w.toPlan()); problem == nil && proposal.Plan.Changes {
					w.applyProposal(proposal)
				}
			}
		}
		if applied == 0 {
			t.Errorf("seed %d applied no plan", seed)
		}
	}
}

// changeNode changes the status, weight or maintenance of a random node.
func (w *world) changeNode(random *rand.Rand) {
	n := random.IntN(7)
	id := api.NodeID(fmt.Sprintf("n%d", n))
	known := w.state.Nodes.Get(id)
	switch {
	case known == nil:
		w.apply(ringstate.Register{Registration: api.Registration{
			ID: id, Address: fmt.Sprintf("127.0.2.1:%d", n+1), OnDown: []api.OnDown{api.OnDownWait, api.OnDownReset}[n%2],
		}})
	case known.Status == api.NodeDown:
		w.apply(ringstate.Register{Registration: known.Registration})
	case random.IntN(3) == 0:
		w.down(string(id))
	case random.IntN(3) == 0:
		w.apply(ringstate.Maintenance{Node: id, For: api.Duration(random.IntN(10)) * api.Duration(time.Second)})
	case known.Draining:
		w.apply(ringstate.Drain{Node: id})
	default:
		weight := 1 + random.IntN(4)
		w.apply(ringstate.Patch{Node: id, Patch: api.NodePatch{Weight: &weight}})
	}
}

func (w *world) randomRequest(random *rand.Rand) api.PlanRequest {
	ask := api.PlanRequest{Force: random.IntN(2) == 0, Rebalance: random.IntN(8) == 0, Weights: api.PlanWeight{}}
	for n := range 9 {
		id := api.NodeID(fmt.Sprintf("n%d", n))
		switch random.IntN(12) {
		case 0, 1:
			add := api.PlanAdd{ID: id, Weight: random.IntN(4), Zone: []string{"", "a", "b"}[random.IntN(3)]}
			if w.state.Nodes.Get(id) == nil {
				add.Address = fmt.Sprintf("127.0.1.1:%d", n+1)
			}
			ask.Add = append(ask.Add, add)
		case 2:
			ask.Remove = append(ask.Remove, id)
		case 3:
			ask.Drain = append(ask.Drain, id)
		case 4:
			ask.Undrain = append(ask.Undrain, id)
		case 5:
			ask.Weights[id] = 1 + random.IntN(4)
		}
	}
	return ask
}

// threeNodes returns a cluster of three nodes with on_down "wait".
func threeNodes(t *testing.T) *world {
	w := newWorld(t)
	for _, id := range []string{"n1", "n2", "n3"} {
		w.register(id, api.OnDownWait)
	}
	w.now = w.now.Add(time.Minute)
	w.settle()
	w.expectHeld("n1:86", "n2:85", "n3:85")
	return w
}

func TestPlansMoveTheMinimum(t *testing.T) {
	f := func(ask api.PlanRequest, moved, leaves, lossy int, cause string, want ...string) {
		t.Helper()
		w := threeNodes(t)
		proposal := w.propose(ask)
		plan := proposal.Plan
		if plan.Moved != moved || plan.Minimum != moved || plan.LeavesState != leaves || plan.Lossy != lossy || plan.Cause != cause {
			t.Errorf("%+v: moves %d (minimum %d), leaves state of %d, loses %d, cause %q", ask, plan.Moved, plan.Minimum, plan.LeavesState, plan.Lossy, plan.Cause)
		}
		w.applyProposal(proposal)
		w.expectHeld(want...)
	}
	add := []api.PlanAdd{{ID: "n9", Weight: 2}}
	f(api.PlanRequest{Add: add}, 102, 102, 0, "add n9", "n1:52", "n2:51", "n3:51", "n9:102")
	f(api.PlanRequest{Drain: []api.NodeID{"n3"}}, 85, 85, 0, "drain n3", "n1:128", "n2:128", "n3:0")
	f(api.PlanRequest{Remove: []api.NodeID{"n1"}, Force: true}, 86, 86, 86, "remove n1", "n2:128", "n3:128")
	f(api.PlanRequest{Weights: api.PlanWeight{"n2": 2}}, 43, 43, 0, "weight n2=2", "n1:64", "n2:128", "n3:64")
	f(api.PlanRequest{Add: add, Remove: []api.NodeID{"n1"}, Drain: []api.NodeID{"n3"}, Force: true},
		171, 171, 86, "add n9, remove n1, drain n3", "n2:85", "n3:0", "n9:171")
}

func TestPlanWithoutEffect(t *testing.T) {
	w := threeNodes(t)
	f := func(ask api.PlanRequest) {
		t.Helper()
		if plan := w.propose(ask).Plan; plan.Changes || plan.Moved != 0 || plan.Note != "nothing to change" || len(plan.Diff.Slots) != 0 {
			t.Errorf("%+v: got %+v", ask, plan)
		}
	}
	f(api.PlanRequest{})
	f(api.PlanRequest{Weights: api.PlanWeight{"n1": 1}})
	f(api.PlanRequest{Add: []api.PlanAdd{{ID: "n1"}}})
	f(api.PlanRequest{Rebalance: true})
	f(api.PlanRequest{Undrain: []api.NodeID{"n1"}})
	w.apply(ringstate.Drain{Node: "n1", On: true})
	w.settle()
	f(api.PlanRequest{Drain: []api.NodeID{"n1"}})
}

// TestPlanSettlesPendingJoins: nodes that joined just before get slots in the same plan.
func TestPlanSettlesPendingJoins(t *testing.T) {
	w := newWorld(t)
	w.register("n1", api.OnDownReset)
	w.now = w.now.Add(time.Minute)
	w.settle()
	w.register("n2", api.OnDownReset)
	joined := w.state.History().NewestChange()
	proposal := w.propose(api.PlanRequest{Weights: api.PlanWeight{"n1": 3}})
	if !slices.Equal(proposal.Plan.Settles, []api.ChangeID{joined}) {
		t.Fatalf("settles %v", proposal.Plan.Settles)
	}
	w.applyProposal(proposal)
	w.expectHeld("n1:192", "n2:64")
	if len(w.state.History().Pending()) != 0 {
		t.Errorf("still pending: %v", w.state.History().Pending())
	}
}

func TestBlockedEdits(t *testing.T) {
	f := func(ask api.PlanRequest, field string, node api.NodeID, code api.Code) {
		t.Helper()
		w := threeNodes(t)
		w.down("n3")
		plan := w.propose(ask).Plan
		if len(plan.Blocked) != 1 {
			t.Fatalf("%+v: blocked: %+v", ask, plan.Blocked)
		}
		if got := plan.Blocked[0]; got.Field != field || got.Node != node || got.Code != code || plan.Changes {
			t.Errorf("%+v: blocked: %+v, changes %v", ask, got, plan.Changes)
		}
	}
	f(api.PlanRequest{Remove: []api.NodeID{"n1"}}, "remove", "n1", api.CodeLastCopy)
	f(api.PlanRequest{Remove: []api.NodeID{"n9"}}, "remove", "n9", api.CodeNodeUnknown)
	f(api.PlanRequest{Drain: []api.NodeID{"n9"}}, "drain", "n9", api.CodeNodeUnknown)
	f(api.PlanRequest{Undrain: []api.NodeID{"n9"}}, "undrain", "n9", api.CodeNodeUnknown)
	f(api.PlanRequest{Weights: api.PlanWeight{"n9": 2}}, "weights", "n9", api.CodeNodeUnknown)
	f(api.PlanRequest{Add: []api.PlanAdd{{ID: "n3"}}}, "add", "n3", api.CodeConflict)
	f(api.PlanRequest{Add: []api.PlanAdd{{ID: "n1", Address: "127.0.0.1:1"}}}, "add", "n1", api.CodeNodeIDInUse)
	f(api.PlanRequest{Add: []api.PlanAdd{{ID: "n9"}}, Apply: true}, "add", "n9", api.CodeInvalid)
	w := threeNodes(t)
	plan := w.propose(api.PlanRequest{Drain: []api.NodeID{"n1", "n2", "n3"}}).Plan
	if len(plan.Blocked) != 1 || plan.Blocked[0].Code != api.CodeLastNode || plan.Moved != 171 {
		t.Errorf("draining all: %+v", plan.Blocked)
	}
}

package httpapi

import (
	"cmp"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
)

// planRoutes change the ring as a whole.
type planRoutes struct {
	replica  Replica
	proposer Proposer
	beats    Beats
	commands *commandWriter
	shown    shownLoads
}

func (g *planRoutes) routes() []route {
	return []route{
		{"POST", "/v1/ring/plan", onLeader, g.planRing},
		{"POST", "/v1/ring/rollback", onLeader, g.rollbackRing},
		{"POST", "/v1/ring/rebalance", onLeader, g.rebalanceRing},
		{"POST", "/v1/ring/changes/{id}/cancel", onLeader, g.cancelChange},
	}
}

// planRing answers POST /v1/ring/plan.
func (g *planRoutes) planRing(w http.ResponseWriter, r *http.Request) error {
	var request api.PlanRequest
	if problem := decodeStrict(r, &request); problem != nil {
		return problem
	}
	if problem := request.Validate(); problem != nil {
		return problem
	}
	for _, add := range request.Add {
		if add.Address == "" {
			continue
		}
		if problem := g.beats.CheckNode(api.Registration{ID: add.ID, Address: add.Address}); problem != nil {
			return problem.InField("add.address")
		}
	}
	return g.plan(w, r, intent{
		apply: request.Apply, expect: request.Expect,
		propose: func(state *fsm.State, changes []api.ChangeID) (planner.Proposal, *api.Problem) {
			return g.proposeWithLoads(state, request, changes)
		},
	})
}

// rollbackRing answers POST /v1/ring/rollback.
func (g *planRoutes) rollbackRing(w http.ResponseWriter, r *http.Request) error {
	var request api.RollbackRequest
	if problem := decodeStrict(r, &request); problem != nil {
		return problem
	}
	if (request.Change == 0) == (request.At == "") {
		return api.NewProblem(api.CodeInvalid, "either change or at is required: the ring is restored to how it was then").InField("change")
	}
	point := cmp.Or(request.At, api.PointAfter(request.Change))
	return g.plan(w, r, intent{
		apply: !request.DryRun, expect: request.Expect,
		propose: func(state *fsm.State, changes []api.ChangeID) (planner.Proposal, *api.Problem) {
			return planner.RollbackTo(state, point, time.Now(), changes)
		},
	})
}

// intent is a plan to make, and whether to apply it.
type intent struct {
	apply   bool
	expect  string // digest of the plan that the operator has seen, "" for any
	propose func(*fsm.State, []api.ChangeID) (planner.Proposal, *api.Problem)
}

// plan responds with a plan, after applying it if the request says so.
func (g *planRoutes) plan(w http.ResponseWriter, r *http.Request, intent intent) error {
	if intent.apply {
		plan, err := g.apply(w, r, intent)
		if err != nil {
			return err
		}
		return writeJSON(w, http.StatusOK, plan)
	}
	plan, _, problem := g.computePlan(r, g.replica.State(), intent)
	if problem != nil {
		return problem
	}
	return writeJSON(w, http.StatusOK, plan)
}

// apply makes a plan and applies it. No other command is proposed in between.
func (g *planRoutes) apply(w http.ResponseWriter, r *http.Request, intent intent) (api.RingPlan, error) {
	origin := originOf(r)
	var plan api.RingPlan
	var earlier *fsm.Result
	result, err := g.proposer.ProposeExclusive(r.Context(), origin, func(state *fsm.State) (fsm.Command, error) {
		known, problem := state.StoredResult(origin)
		if known != nil || problem != nil {
			earlier = known
			return nil, errorOrNil(problem)
		}
		made, command, problem := g.computePlan(r, state, intent)
		if plan = made; problem != nil || !plan.Changes {
			return nil, errorOrNil(problem)
		}
		return command, nil
	})
	switch {
	case err != nil:
		return plan, err
	case earlier != nil:
		w.Header().Set(api.HeaderReplayed, "true")
		return storedPlan(g.replica.State(), *earlier), nil
	case plan.Changes:
		plan.Applied = &api.ChangeResponse{Change: result.Change, Version: result.Version, LeavesState: plan.LeavesState}
	}
	return plan, nil
}

// errorOrNil returns a nil error for a nil problem: converted directly, it would become an error that is not nil.
func errorOrNil(problem *api.Problem) error {
	if problem == nil {
		return nil
	}
	return problem
}

// computePlan makes a plan from a state. It returns a problem if the plan cannot be applied but should be.
func (g *planRoutes) computePlan(r *http.Request, state *fsm.State, intent intent) (api.RingPlan, ringstate.ApplyPlan, *api.Problem) {
	now := time.Now()
	if problem := state.History().CheckBase(conditions(r.Context()).BaseChange); problem != nil {
		return api.RingPlan{}, ringstate.ApplyPlan{}, problem
	}
	proposal, problem := intent.propose(state, g.proposer.PlannableChanges(state, now))
	if problem != nil {
		return api.RingPlan{}, ringstate.ApplyPlan{}, problem
	}
	plan, edits := proposal.Plan, proposal.Command.Edits
	if problem := checkRemoval(state, g.beats, edits.Remove...); problem != nil && !edits.Force {
		plan.Blocked = append(plan.Blocked, api.PlanProblem{Field: "remove", Code: problem.Code, Detail: problem.Detail, Next: problem.Next})
	}
	if problem := refusePlan(plan, intent); problem != nil {
		return api.RingPlan{}, ringstate.ApplyPlan{}, problem
	}
	plan.CopiedBytes = g.copiedBytes(state, plan.Diff, now)
	for i, node := range plan.Nodes {
		if _, load, known := g.beats.LastHeard(node.ID, now); known && load != nil && node.Before > 0 {
			plan.Nodes[i].Bytes = uint64(float64(load.Bytes) * float64(node.Leaves) / float64(node.Before))
		}
	}
	return plan, proposal.Command, nil
}

// copiedBytes estimates how much state nodes copy for a plan: from the sizes of the slots, or else from how much each primary has in
// all of its slots.
func (g *planRoutes) copiedBytes(state *fsm.State, diff api.RingDiff, now time.Time) uint64 {
	if !state.HandsOver() {
		return 0
	}
	if loads, problem := g.beats.Loads(now); problem == nil {
		if total, isKnown := planner.CopiedBytes(diff, loads); isKnown {
			return total
		}
	}
	perSlot, held := make(map[ring.NodeIndex]float64), state.Slots.InSync()
	for _, node := range state.Nodes.List() {
		if _, load, known := g.beats.LastHeard(node.Registration.ID, now); known && load != nil && held[node.Index] > 0 {
			perSlot[node.Index] = float64(load.Bytes) / float64(held[node.Index])
		}
	}
	total := 0.0
	for _, slot := range diff.Slots {
		total += float64(planner.CountNew(slot)) * perSlot[state.Slots.At(slot.Slot).Primary]
	}
	return uint64(total)
}

func refusePlan(plan api.RingPlan, intent intent) *api.Problem {
	if intent.apply && len(plan.Blocked) > 0 {
		blocked := plan.Blocked[0]
		problem := api.NewProblem(blocked.Code, "%s", blocked.Detail).InField(blocked.Field)
		problem.Next = blocked.Next
		return problem
	}
	if intent.expect != "" && intent.expect != plan.Digest {
		return api.NewProblem(api.CodePlanStale, "the plan would now move %d slots (at least %d must move, %d lose their state); its digest is %s",
			plan.Moved, plan.Minimum, plan.LeavesState, plan.Digest).InField("expect").WithNext("check the new plan")
	}
	return nil
}

// storedPlan describes a plan that was applied earlier under the same idempotency key, as far as the history still has it.
func storedPlan(state *fsm.State, earlier fsm.Result) api.RingPlan {
	plan := api.RingPlan{
		Slots: state.Slots.Count(), Nodes: []api.PlanNode{}, Diff: api.RingDiff{Slots: []api.SlotDiff{}, Nodes: []api.NodeDiff{}},
		Changes: true, Applied: &api.ChangeResponse{Change: earlier.Change, Version: earlier.Version},
		Note: "applied earlier, under the same Idempotency-Key",
	}
	change, problem := state.History().Change(earlier.Change)
	if problem != nil {
		return plan
	}
	plan.Change, plan.Cause, plan.LeavesState = change.ID-1, change.API().Cause, change.LeavesState
	plan.Applied.LeavesState = change.LeavesState
	made, _ := state.History().Versions(change.First.Number+1, 1)
	if len(made) == 0 || made[0].Change != change.ID {
		return plan // the change did not change the ring
	}
	before, gone := state.At(change.First.Number - 1)
	after, goneToo := state.At(change.Last.Number)
	if gone != nil || goneToo != nil {
		return plan
	}
	plan.Diff = ring.Diff(before.Table, after.Table)
	plan.Moved, plan.Share = plan.Diff.Moved, plan.Diff.Share
	return plan
}

func (g *planRoutes) rebalanceRing(w http.ResponseWriter, r *http.Request) error {
	return g.commands.changeRing(w, r, nil, func() (fsm.Command, *api.Problem) {
		return ringstate.Rebalance{}, decodeStrict(r, &api.Rebalance{})
	})
}

// cancelChange answers POST /v1/ring/changes/{id}/cancel.
func (g *planRoutes) cancelChange(w http.ResponseWriter, r *http.Request) error {
	id, problem := changeOf(r)
	if problem != nil {
		return problem
	}
	if change, problem := g.replica.State().History().Change(id); problem == nil && change.ReplicasBefore != 0 && change.Status == api.ChangeRunning {
		if problem := decodeStrict(r, &struct{}{}); problem != nil {
			return problem
		}
		return g.cancelReplicas(w, r, id)
	}
	return g.commands.changeRing(w, r, ringstate.Cancel{Change: id}, nil)
}

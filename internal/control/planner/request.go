package planner

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Proposal is a command that applies a plan, and its effect. The effect is found by applying the command to a copy of the
// state, so it is exact.
type Proposal struct {
	Command ringstate.ApplyPlan
	Plan    api.RingPlan
}

// Propose plans what an operator requested, together with the given pending changes. Edits that are refused are left out
// and listed as blocked.
func Propose(state *fsm.State, ask api.PlanRequest, changes []api.ChangeID) (Proposal, *api.Problem) {
	return propose(state, ask, 0, changes, nil)
}

// ProposeWithLoads is Propose for a plan that may balance, respects the room on disks, and shows the load of each node. loads may be nil.
func ProposeWithLoads(state *fsm.State, ask api.PlanRequest, changes []api.ChangeID, loads *balance.Loads) (Proposal, *api.Problem) {
	isEmpty := len(ask.Add)+len(ask.Remove)+len(ask.Drain)+len(ask.Undrain)+len(ask.Weights)+len(ask.Move)+len(ask.Pin)+len(ask.Unpin) == 0
	if isEmpty && ask.Replicas == 0 && state.Settings.Balance == api.BalanceLoad && (!ask.Apply || cannotBalance(state, loads) == "") {
		ask.Balance = true
	}
	return propose(state, ask, 0, changes, loads)
}

// propose is Propose, or reverses a running change of the number of replicas.
func propose(state *fsm.State, ask api.PlanRequest, cancels api.ChangeID, changes []api.ChangeID, loads *balance.Loads) (Proposal, *api.Problem) {
	request := planRequest{state: state, noAddress: make(map[api.NodeID]bool)}
	edits := request.edits(ask)
	edited, done, refused := withReplicasDue(state, edits)
	for _, refusal := range refused {
		request.block(fieldOf(ask, refusal), refusal.Node, refusal.Problem)
	}
	may := liberties{
		takesFromWaiting: ask.Rebalance || request.joins || slices.ContainsFunc(done.Patch, setsWeight) || mayMoveWaiting(state, changes),
		copiesMore:       endsExceptions(state, ask.Rebalance, changes),
	}
	var even []ring.NodeIndex
	switch {
	case done.Replicas != 0:
		even = resize(state, edited, changes)
	case onlyPlaces(state, edited, ask, done, changes), !ask.Rebalance && !request.joins && !editsNeedSpreading(edited, done, changes):
		even = evenTable(edited).Owners
	default:
		even = spread(edited, evenTable(edited), changes, may)
	}
	command := ringstate.ApplyPlan{
		PlanBase: state.Ring().PlanBase(), BaseChange: state.History().NewestChange(), Edits: done, Rebalance: ask.Rebalance, Planned: changes, Cancels: cancels,
	}
	l, note := newLayout(edited, even, changes), ""
	command.Places = request.place(l, ask, done, changes)
	request.checkRoom(l, ask, done, loads)
	if ask.Balance {
		command.Balance, note = l.balance(loads)
		if why := cannotBalance(edited, loads); why != "" && ask.Apply {
			request.block("balance", "", api.NewProblem(api.CodeConflict, "cannot even out the load: %s", why))
		}
	}
	command.Homes = l.homes()
	keepCopies(edited, l.want, done.Remove)
	command.Want = wanttable.Pack(l.want)
	plan, problem := preview(state, command, loads)
	if problem != nil {
		return Proposal{}, problem
	}
	request.checkSuspects(ask)
	plan.Blocked, plan.Note = request.blocked, joinNotes(plan.Note, command.Balance, note)
	if done.Replicas != 0 {
		plan.Note = joinNotes(plan.Note, tooFewNodes(edited))
	}
	request.explain(&plan)
	return Proposal{Command: command, Plan: plan}, nil
}

// planRequest turns a request into edits of a state.
type planRequest struct {
	state     *fsm.State
	blocked   []api.PlanProblem
	noAddress map[api.NodeID]bool // added nodes that are not registered and have no address
	joins     bool                // at least one node is added, and may take slots from any other
}

func (r *planRequest) block(field string, node api.NodeID, problem *api.Problem) {
	r.blocked = append(r.blocked, api.PlanProblem{
		Field: field, Node: node, Code: problem.Code, Detail: problem.Detail, Next: problem.Next,
	})
}

func (r *planRequest) edits(ask api.PlanRequest) ringstate.Edits {
	edits := ringstate.Edits{Remove: r.withoutAwaited(ask.Remove), Drain: r.unlessRecovering(r.notYet(ask.Drain, true)), Undrain: r.notYet(ask.Undrain, false), Force: ask.Force}
	if ask.Replicas != r.state.Settings.Replicas || r.state.Settings.AutoReplicas {
		edits.Replicas = ask.Replicas
	}
	for i, add := range ask.Add {
		if known := r.state.Nodes.Get(add.ID); known != nil {
			r.addKnown(&edits, known, add)
			continue
		}
		if waiting := r.state.Ring().RecoveringFrom(add.ID); waiting > 0 {
			r.block("add", add.ID, api.NewProblem(api.CodeConflict, "%d slots recover and wait for the report of node %s", waiting, add.ID).
				WithNext("start the node: it then registers"))
			continue
		}
		if registration, problem := r.newRegistration(add, i, ask.Apply); problem != nil {
			r.block("add", add.ID, problem)
		} else {
			edits.Add = append(edits.Add, r.state.Admission().WithDefaults(registration))
			r.joins = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ask.Weights)) {
		weight := ask.Weights[id]
		if known := r.state.Nodes.Get(id); known == nil || known.Registration.Weight != weight {
			edits.Patch = append(edits.Patch, ringstate.Patch{Node: id, Patch: api.NodePatch{Weight: &weight}})
		}
	}
	r.pinEdits(ask, &edits)
	return edits
}

// newRegistration returns a registration for a node that is not registered yet.
func (r *planRequest) newRegistration(add api.PlanAdd, i int, apply bool) (api.Registration, *api.Problem) {
	registration := api.Registration{
		ID: add.ID, Address: add.Address, Weight: add.Weight, Zone: add.Zone, OnDown: add.OnDown, Lease: api.LeaseNone,
	}
	managed := r.state.HandsOver()
	switch {
	case managed && apply:
		return registration, api.NewProblem(api.CodeInvalid, "node %s is not registered, and only the node can register itself", add.ID).
			WithNext("start the node: it then registers")
	case add.Address == "" && apply:
		return registration, api.NewProblem(api.CodeInvalid, "node %s is not registered, and the request has no address for it", add.ID).
			WithNext("start the node: it then registers; or give its address")
	case managed:
		registration.Lease, registration.State, registration.StoreID = api.LeaseBeat, r.state.Settings.State, noStore
	}
	if add.Address == "" || managed {
		r.noAddress[add.ID] = true
		registration.Address = placeholderAddress(i)
	}
	return registration, nil
}

// noStore is the store ID of a node that exists only in a plan.
const noStore = "00000000000000000000000000000000"

// notYet returns those of the nodes that are not draining, or still draining, as requested. A drain for a restart would end by itself.
func (r *planRequest) notYet(ids []api.NodeID, draining bool) (list []api.NodeID) {
	for _, id := range ids {
		if known := r.state.Nodes.Get(id); known == nil || known.Draining != draining || DrainsForRestart(r.state, id) {
			list = append(list, id)
		}
	}
	return list
}

// unlessRecovering returns the nodes to drain, or none while it is not known which slots they hold.
func (r *planRequest) unlessRecovering(ids []api.NodeID) []api.NodeID {
	if len(ids) == 0 || r.state.Slots.Recovering() == 0 {
		return ids
	}
	r.block("drain", ids[0], api.NewProblem(api.CodeConflict, "%d slots recover, and it is not known which of them %s holds", r.state.Slots.Recovering(), ids[0]).
		WithNext("stead doctor says for which nodes they wait"))
	return nil
}

// withoutAwaited returns the nodes to remove, except those whose reports are awaited. Such a node can only be removed by
// force, not by a plan, because it is not known which slots it has.
func (r *planRequest) withoutAwaited(ids []api.NodeID) (list []api.NodeID) {
	for _, id := range ids {
		if waiting := r.state.Ring().RecoveringFrom(id); waiting > 0 {
			r.block("remove", id, api.NewProblem(api.CodeConflict, "%d slots recover and wait for the report of node %s", waiting, id).
				WithNext("start the node again, or declare it lost: stead nodes remove %s --force", id))
			continue
		}
		list = append(list, id)
	}
	return list
}

// placeholderAddress returns an address for a node that exists only in a plan, from a network reserved for examples
// (RFC 5737).
func placeholderAddress(i int) string { return fmt.Sprintf("192.0.2.1:%d", i+1) }

// addKnown adds edits that let a registered node take slots.
func (r *planRequest) addKnown(edits *ringstate.Edits, known *ringstate.Node, add api.PlanAdd) {
	is := known.Registration
	switch {
	case add.Address != "" && add.Address != is.Address:
		r.block("add", add.ID, api.NewProblem(api.CodeNodeIDInUse, "node %s is registered at %s", is.ID, is.Address))
		return
	case known.Status == api.NodeDown:
		r.block("add", add.ID, api.NewProblem(api.CodeConflict, "node %s is down and cannot take slots", is.ID).WithNext("start it"))
		return
	}
	onlySetsZone := add.Zone != "" && add.Weight == 0 && !known.Draining
	r.joins = r.joins || !onlySetsZone
	if known.Draining {
		edits.Undrain = append(edits.Undrain, is.ID)
	}
	patch := api.NodePatch{}
	if add.Weight != 0 && add.Weight != is.Weight {
		patch.Weight = &add.Weight
	}
	if add.Zone != "" && add.Zone != is.Zone {
		patch.Zone = &add.Zone
	}
	if patch.Weight != nil || patch.Zone != nil {
		edits.Patch = append(edits.Patch, ringstate.Patch{Node: is.ID, Patch: patch})
	}
}

// checkSuspects blocks the parts of a request that name a suspect node for slots, in mode none and while another node is healthy.
func (r *planRequest) checkSuspects(ask api.PlanRequest) {
	if r.state.HandsOver() || !slices.ContainsFunc(r.state.Nodes.List(), isHealthy) {
		return
	}
	check := func(field string, id api.NodeID) {
		if node := r.state.Nodes.Get(id); node != nil && node.Status == api.NodeSuspect {
			r.block(field, id, api.NewProblem(api.CodeConflict, "node %s is suspect, and may have failed", id).WithNext("stead nodes wait %s", id))
		}
	}
	for _, add := range ask.Add {
		check("add", add.ID)
	}
	for _, id := range ask.Undrain {
		check("undrain", id)
	}
	for _, move := range ask.Move {
		check("move", move.Node)
	}
	for _, pin := range ask.Pin {
		check("pin", pin.Node)
	}
}

// fieldOf returns the field of the request that led to a refused edit.
func fieldOf(ask api.PlanRequest, refusal ringstate.Refusal) string {
	added := slices.ContainsFunc(ask.Add, func(add api.PlanAdd) bool { return add.ID == refusal.Node })
	switch {
	case added:
		return "add"
	case refusal.Field == "patch":
		return "weights"
	default:
		return refusal.Field
	}
}

// explain adds notes to the plan, and removes placeholder addresses.
func (r *planRequest) explain(plan *api.RingPlan) {
	for i, node := range plan.Diff.Nodes {
		if r.noAddress[node.ID] {
			plan.Diff.Nodes[i].After.Address = ""
		}
	}
	notes := []string{plan.Note}
	if !plan.Changes && len(plan.Blocked) == 0 {
		notes = append(notes, "nothing to change")
	}
	for _, id := range slices.Sorted(maps.Keys(r.noAddress)) {
		notes = append(notes, fmt.Sprintf("%s is not registered: start it, or give its address to apply this", id))
	}
	plan.Note = joinNotes(notes...)
}

// joinNotes joins the notes that are not empty.
func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}

// preview returns the effect of a command, by applying it to a copy of the state.
func preview(state *fsm.State, command ringstate.ApplyPlan, loads *balance.Loads) (api.RingPlan, *api.Problem) {
	after, result := state.Preview(command)
	if result.Problem != nil {
		return api.RingPlan{}, result.Problem
	}
	change, problem := after.History().Change(result.Change)
	if problem != nil {
		return api.RingPlan{}, problem
	}
	was, is := settled(state), settled(after)
	if state.HandsOver() {
		is.Epochs = was.Epochs // wanted replicas have no epochs
	}
	diff := ring.Diff(was, is)
	plan := api.RingPlan{
		Cause: change.API().Cause, Change: state.History().NewestChange(),
		Slots: state.Slots.Count(), Moved: diff.Moved, Share: diff.Share,
		Modulo: moduloShare(weights(state, was), weights(after, is)), LeavesState: change.LeavesState,
		Nodes: planNodes(ringState{state, was}, ringState{after, is}, command, diff), Settles: command.Planned, Diff: diff,
		Note:    joinNotes(FewerCopies(state, after), LowerNumbers(state, after)),
		Changes: !command.Edits.Empty() || len(diff.Slots) > 0 || command.RollsBack() && len(command.Planned) > 0,
	}
	plan.Digest = digest(plan.Cause, diff)
	addLoads(&plan, was, is, loads)
	if state.HandsOver() {
		plan.Copied, plan.Deleted = countCopies(diff)
		plan.Estimate = estimate(state, len(diff.Slots))
		plan.LeavesState, plan.Lossy = 0, change.LeavesState // state moves too, unless a removed node has the only copy
	} else {
		plan.LeavesWaiting = countLeavingWaiting(state, plan.Nodes)
	}
	for _, node := range plan.Nodes {
		plan.Minimum += max(0, node.After-node.Before)
		known := state.Nodes.Get(node.ID)
		isGone := node.Fate == "remove" || known != nil && known.Status == api.NodeDown
		if isGone && !state.HandsOver() && !state.Settings.IsStateless() {
			plan.Lossy += node.Leaves
		}
	}
	return plan, nil
}

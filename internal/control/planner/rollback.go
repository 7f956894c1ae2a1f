package planner

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// rollbackNote says what a rollback does not touch.
const rollbackNote = "only the slots go back to their nodes; the list of nodes, their weights, pins and the settings stay as they are"

// oldRollbackNote is for a change whose plan is no longer kept.
const oldRollbackNote = "the plan of change %d is no longer kept, so the slots go to where they were when it ended"

// Rollback plans the ring that resulted from an earlier change, together with the given pending changes. Other nodes
// take the places of nodes that were removed, are down or are draining, as evenly as possible. A node that registered again
// under its old ID counts as the same. Slots of pinned nodes stay there, and so do those of pinned keys.
func Rollback(state *fsm.State, to api.ChangeID, changes []api.ChangeID) (Proposal, *api.Problem) {
	rows, note, problem := wantOf(state, to)
	if problem != nil {
		return Proposal{}, problem
	}
	nodes := candidates(state, false)
	if len(nodes) == 0 {
		return Proposal{}, api.NewProblem(api.CodeNoNodes, "no node could take slots").WithNext("start a node, or undrain one")
	}
	want := restore(state, rows, nodes, changes)
	now := current(state)
	for slot := range pinnedSlots(state) {
		copy(want[int(slot)*now.Replicas:], now.ReplicasOf(slot))
	}
	keepCopies(state, want, nil)
	keepFollowerOrder(now, want)
	command := ringstate.ApplyPlan{
		PlanBase: state.Ring().PlanBase(), BaseChange: state.History().NewestChange(), Rollback: to, Planned: changes, Want: wanttable.Pack(want),
	}
	plan, problem := preview(state, command, nil)
	if problem != nil {
		return Proposal{}, problem
	}
	plan.Note = joinNotes(rollbackNote, note, plan.Note)
	if !plan.Changes {
		plan.Note = "nothing to change"
	}
	if len(lenders(state)) > 0 {
		plan.Note = joinNotes(plan.Note, "slots that are lent return when their node is up and undrained")
	}
	return Proposal{Command: command, Plan: plan}, nil
}

// changesSearched is how many earlier changes a rollback searches for one that it can suggest instead.
const changesSearched = 1000

// wantOf returns the wanted replicas of every slot after a change, and a note if it had to take others.
func wantOf(state *fsm.State, id api.ChangeID) (rows [][]api.NodeID, note string, _ *api.Problem) {
	past := state.Past()
	change, problem := past.Change(id)
	if problem != nil {
		return nil, "", problem
	}
	if !change.Planned() {
		return nil, "", refuseUnplanned(past, change)
	}
	if rows = change.Want(); rows != nil {
		return rows, "", nil
	}
	rows, problem = past.ReplicasAfter(change)
	if problem != nil {
		return nil, "", problem
	}
	return withPresentFollowers(state, rows), fmt.Sprintf(oldRollbackNote, id), nil
}

// refuseUnplanned returns the problem with a rollback to a change without a plan.
func refuseUnplanned(past *history.Past, change *history.Change) *api.Problem {
	cause := change.API().Cause
	if change.Status == api.ChangePending {
		return api.NewProblem(api.CodeConflict, "change %d (%s) is not planned yet", change.ID, cause).InField("change")
	}
	problem := api.NewProblem(api.CodeInvalid, "change %d (%s) did not move any slots", change.ID, cause).InField("change")
	if change.Progress.Total > 0 {
		problem.Detail = fmt.Sprintf("change %d (%s) did not plan where slots belong", change.ID, cause)
	}
	older, _ := past.Changes(api.ChangeFilter{NoData: true}, change.ID, changesSearched)
	for _, change := range older {
		if change.Planned() {
			return problem.WithNext("roll back to change %d, which has the same ring: stead ring rollback %d", change.ID, change.ID)
		}
	}
	return problem
}

// withPresentFollowers fills up rows with the nodes that their slots want now, so that few slots have to be copied.
func withPresentFollowers(state *fsm.State, rows [][]api.NodeID) [][]api.NodeID {
	for slot := range rows {
		for _, index := range state.Slots.Wanted(ring.Slot(slot)) {
			if node := state.Nodes.At(index); node != nil && !slices.Contains(rows[slot], node.Registration.ID) {
				rows[slot] = append(rows[slot], node.Registration.ID)
			}
		}
	}
	return rows
}

// restore returns wanted replicas in which every movable slot has the nodes of its row. Complete rows are not changed; the
// others are filled with other nodes.
func restore(state *fsm.State, rows [][]api.NodeID, nodes []ring.Candidate, changes []api.ChangeID) []ring.NodeIndex {
	table := current(state)
	free, want, width := movableSlots(state, table, changes), slices.Clone(table.Owners), min(table.Replicas, len(nodes))
	byID := make(map[api.NodeID]ring.NodeIndex, len(nodes))
	for i := range nodes {
		nodes[i].Pinned = true
		byID[nodes[i].ID] = nodes[i].Index
	}
	current := make([]ring.NodeIndex, 0, len(free)*table.Replicas)
	complete := make([]bool, len(free))
	for i, slot := range free {
		row := present(rows[slot], byID, table.Replicas)
		complete[i] = len(row) >= width
		for len(row) < table.Replicas {
			row = append(row, ring.NoNode)
		}
		current = append(current, row...)
	}
	filled := current
	if slices.Contains(complete, false) {
		filled = ring.Assign(current, table.Replicas, nodes).Want
	}
	for i, slot := range free {
		row := filled
		if complete[i] {
			row = current
		}
		copy(want[int(slot)*table.Replicas:], row[i*table.Replicas:(i+1)*table.Replicas])
	}
	return want
}

// present returns the nodes of a row that can hold slots now, up to a maximum.
func present(row []api.NodeID, byID map[api.NodeID]ring.NodeIndex, limit int) []ring.NodeIndex {
	list := make([]ring.NodeIndex, 0, limit)
	for _, id := range row {
		if index, found := byID[id]; found && len(list) < limit {
			list = append(list, index)
		}
	}
	return list
}

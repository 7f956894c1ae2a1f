package planner

import (
	"fmt"
	"slices"
	"time"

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

// Rollback plans the ring that resulted from an earlier change, together with the given pending changes. It refuses unless every slot
// can return to its primary. Other nodes take the places of followers that cannot return. A node that registered again under its old ID
// counts as the same.
func Rollback(state *fsm.State, to api.ChangeID, changes []api.ChangeID) (Proposal, *api.Problem) {
	past := state.Past()
	change, problem := past.Change(to)
	switch {
	case problem != nil:
		return Proposal{}, problem
	case change.Status == api.ChangePending:
		return Proposal{}, api.NewProblem(api.CodeConflict, "change %d (%s) is not planned yet", to, change.API().Cause).InField("change")
	}
	rows, note := change.Want(), ""
	if rows == nil || !state.HandsOver() { // in mode none, a plan does not say which slots were lent
		rows, _, problem = replicasAt(state, past, api.PointAfter(to), state.Time())
	}
	if problem != nil {
		return Proposal{}, problem
	}
	if change.Want() == nil && change.Planned() && state.HandsOver() {
		note = fmt.Sprintf(oldRollbackNote, to)
	}
	return rollBack(state, rows, ringstate.ApplyPlan{Rollback: to, Planned: changes}, note)
}

// RollbackTo is Rollback for any point of the history. now is the member's time.
func RollbackTo(state *fsm.State, point api.RingPoint, now time.Time, changes []api.ChangeID) (Proposal, *api.Problem) {
	if id, isChange := point.Change(); isChange {
		return Rollback(state, id, changes)
	}
	if state.Level < api.PastSettingsLevel {
		return Proposal{}, api.NewProblem(api.CodeUnsupported, "a rollback to a version or a time needs level %d, the cluster is at level %d",
			api.PastSettingsLevel, state.Level).InField("at").WithNext("name a change: stead ring history lists them")
	}
	rows, version, problem := replicasAt(state, state.Past(), point, now)
	if problem != nil {
		return Proposal{}, problem
	}
	return rollBack(state, rows, ringstate.ApplyPlan{RollbackTo: version, Planned: changes}, "")
}

// replicasAt returns the replicas of every slot at a point, with the ring's version.
func replicasAt(state *fsm.State, past *history.Past, point api.RingPoint, now time.Time) ([][]api.NodeID, api.Version, *api.Problem) {
	then, problem := past.Ring(point, now)
	if problem != nil {
		return nil, api.Version{}, problem
	}
	rows, problem := past.Replicas(then)
	if problem != nil {
		return nil, api.Version{}, problem
	}
	return withPresentFollowers(state, rows), then.Table.Version, nil
}

// rollBack completes a command that has only its purpose and its pending changes.
func rollBack(state *fsm.State, rows [][]api.NodeID, command ringstate.ApplyPlan, note string) (Proposal, *api.Problem) {
	now, nodes := current(state), candidates(state, false)
	free := returningSlots(state, now, command.Planned)
	if problem := checkReturns(state, rows, nodes, free); problem != nil {
		return Proposal{}, problem
	}
	want := restore(state, rows, nodes, free)
	keepCopies(state, want, nil)
	keepFollowerOrder(now, want)
	command.PlanBase, command.BaseChange, command.Want = state.Ring().PlanBase(), state.History().NewestChange(), wanttable.Pack(want)
	plan, problem := preview(state, command, nil)
	if problem != nil {
		return Proposal{}, problem
	}
	plan.Note = joinNotes(rollbackNote, note, plan.Note)
	if !plan.Changes {
		plan.Note = "nothing to change"
	}
	return Proposal{Command: command, Plan: plan}, nil
}

// returningSlots returns the slots that a rollback may change. In mode none it also takes slots from a node that is down, as a drain does.
func returningSlots(state *fsm.State, table *ring.Table, changes []api.ChangeID) (free []ring.Slot) {
	if state.HandsOver() {
		free = movableSlots(state, table, changes)
	} else {
		for slot := range state.Slots.Count() {
			free = append(free, ring.Slot(slot))
		}
	}
	pinned := pinnedSlots(state)
	return slices.DeleteFunc(free, func(slot ring.Slot) bool { return pinned[slot] != "" || state.Slots.At(slot).Recovering() })
}

// withPresentFollowers fills up rows with the nodes that their slots want now, so that few slots have to be copied.
func withPresentFollowers(state *fsm.State, rows [][]api.NodeID) [][]api.NodeID {
	for slot := range rows {
		if len(rows[slot]) == 0 {
			continue // no node served the slot
		}
		for _, index := range state.Slots.Wanted(ring.Slot(slot)) {
			if node := state.Nodes.At(index); node != nil && !slices.Contains(rows[slot], node.Registration.ID) {
				rows[slot] = append(rows[slot], node.Registration.ID)
			}
		}
	}
	return rows
}

// restore returns wanted replicas in which every free slot has the nodes of its row. Complete rows are not changed; the others get other
// followers. A slot whose primary is no candidate stays as it is: checkReturns has found it there.
func restore(state *fsm.State, rows [][]api.NodeID, nodes []ring.Candidate, free []ring.Slot) []ring.NodeIndex {
	table := current(state)
	want, width := slices.Clone(table.Owners), min(table.Replicas, len(nodes))
	byID := make(map[api.NodeID]ring.NodeIndex, len(nodes))
	for i := range nodes {
		nodes[i].Pinned = true
		byID[nodes[i].ID] = nodes[i].Index
	}
	free = slices.DeleteFunc(free, func(slot ring.Slot) bool { _, isCandidate := byID[rows[slot][0]]; return !isCandidate })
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
		row, primary := want[int(slot)*table.Replicas:][:table.Replicas], current[i*table.Replicas]
		if complete[i] {
			copy(row, current[i*table.Replicas:])
			continue
		}
		copy(row, filled[i*table.Replicas:])
		row[max(0, slices.Index(row, primary))], row[0] = row[0], primary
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

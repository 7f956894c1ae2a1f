package ringstate

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// setReplicas changes the number of replicas of each slot. Each row of wanted replicas is cut or gets vacant places; the plan
// that comes with the change then sets all rows. The slots themselves stay as they are, because their primaries add and remove
// replicas.
func (t *Txn) setReplicas(replicas int) *api.Problem {
	was := t.info.Settings
	next := was
	next.Replicas = replicas
	if next.AutoMinInSync && replicas < api.ReplicasMax {
		next.MinInSync = 0
	}
	if next.MinInSync > replicas && replicas > 0 {
		return api.NewProblem(api.CodeInvalid, "writes need %d replicas in sync (min_in_sync), and there would be only %d", was.MinInSync, replicas).
			InField("replicas").WithNext("first lower that number: stead cluster set min-in-sync=%d", replicas)
	}
	if problem := next.Validate(); problem != nil || replicas == was.Replicas {
		return problem
	}
	resized := wanttable.New(t.state.Slots.Count(), replicas)
	resized.Names = t.state.Nodes.names()
	for number, slot := range t.state.Slots.all() {
		row, wanted := t.state.Slots.want.Row(number), resized.Row(number)
		copy(wanted, row)
		arrived := countIf(slot.isAsWanted(wanted)) - countIf(slot.isAsWanted(row))
		t.slots.progress.count(slot.WantedBy, tally{done: arrived, overtaken: arrived}) // the plan takes over all slots
	}
	t.state.Slots.want, t.slots.ownNames, t.state.Placement.Homes = resized, true, nil
	for chunk := range t.slots.ownWantChunks {
		t.slots.ownWantChunks[chunk] = true
	}
	t.changeSettings(func(settings *api.Settings) { *settings = next })
	t.state.Slots.planIndex = t.info.Index
	return nil
}

// cancelResize ends the change that the plan cancels: a running one that set the present number of replicas.
func (c ApplyPlan) cancelResize(t *Txn, by api.ChangeID) *api.Problem {
	if c.Cancels == 0 {
		return nil
	}
	cancelled, problem := t.before.history.Change(c.Cancels)
	if problem != nil {
		return problem
	}
	if cancelled.Status != api.ChangeRunning || cancelled.ReplicasBefore != c.Edits.Replicas {
		return api.NewProblem(api.CodeConflict, "change %d is %s and cannot be cancelled by a plan", cancelled.ID, cancelled.Status)
	}
	Cancel{Change: c.Cancels}.end(t, fmt.Sprintf("cancelled by %s; change %d returns to %d replicas", t.changes.Actor, by, c.Edits.Replicas))
	return nil
}

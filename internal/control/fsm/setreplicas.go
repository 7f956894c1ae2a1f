package fsm

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// setReplicas changes the number of replicas of each slot. Each row of wanted replicas is cut or gets vacant places; the plan
// that comes with the change then sets all rows. The slots themselves stay as they are, because their primaries add and remove
// replicas.
func (t *txn) setReplicas(replicas int) *api.Problem {
	was := t.state.Settings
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
	resized := newWantTable(t.state.slots.count(), replicas)
	resized.names = t.state.nodes.names()
	for number, slot := range t.state.slots.all() {
		row, wanted := t.state.want.row(number), resized.row(number)
		copy(wanted, row)
		arrived := countIf(slot.isAsWanted(wanted)) - countIf(slot.isAsWanted(row))
		t.countMoves(slot.WantedBy, tally{done: arrived, overtaken: arrived}) // the plan takes over all slots
	}
	t.state.want, t.ownNames, t.state.parts.Placement.Homes = resized, true, nil
	for chunk := range t.ownWantChunks {
		t.ownWantChunks[chunk] = true
	}
	t.changeSettings(func(settings *api.Settings) { *settings = next })
	t.state.planIndex = t.state.Index
	return nil
}

// resize gives the table of an earlier ring version its number of replicas.
func (r *RingAt) resize(replicas int) {
	if replicas == r.Table.Replicas {
		return
	}
	resized := ring.NewTable(r.Table.Cluster, r.Table.Bits, replicas)
	r.Table.Replicas, r.Table.Owners = replicas, resized.Owners
}

// cancelResize ends the change that the plan cancels: a running one that set the present number of replicas.
func (c ApplyPlan) cancelResize(t *txn, by api.ChangeID) *api.Problem {
	if c.Cancels == 0 {
		return nil
	}
	cancelled, problem := t.before.Change(c.Cancels)
	if problem != nil {
		return problem
	}
	if cancelled.Status != api.ChangeRunning || cancelled.ReplicasBefore != c.Edits.Replicas {
		return api.NewProblem(api.CodeConflict, "change %d is %s and cannot be cancelled by a plan", cancelled.ID, cancelled.Status)
	}
	Cancel{Change: c.Cancels}.end(t, fmt.Sprintf("cancelled by %s; change %d returns to %d replicas", t.header.Actor, by, c.Edits.Replicas))
	return nil
}

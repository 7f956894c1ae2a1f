package ringstate

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// Cancel ends a change. Slots that have not moved yet stay where they are, and a node that the change was draining no
// longer drains.
type Cancel struct {
	Change api.ChangeID `json:"change"`
}

func (c Cancel) apply(t *Txn) *api.Problem {
	change, problem := t.state.history.Change(c.Change)
	if problem != nil {
		return problem
	}
	if !change.IsUnfinished() {
		return api.NewProblem(api.CodeConflict, "change %d (%s) is %s", change.ID, change.Cause(), change.Status).InField("change")
	}
	if change.With != 0 {
		return api.NewProblem(api.CodeConflict, "change %d was planned together with change %d", change.ID, change.With).InField("change").
			WithNext("cancel that one: stead ring cancel %d", change.With)
	}
	if change.ReplicasBefore != 0 && change.Status == api.ChangeRunning {
		return api.NewProblem(api.CodeConflict, "change %d set the number of replicas, and only another plan can reverse that", change.ID).InField("change").
			WithNext("stead cluster set replicas=%d", change.ReplicasBefore)
	}
	kept := c.keepSlots(t)
	t.nodes.forgetMissedPlans()
	if known := t.state.Nodes.Get(change.Node); known != nil && known.Draining && change.EmptiesNode() {
		node := *known
		node.Draining, node.DiskFull = false, false
		t.nodes.set(node.Index, &node)
	}
	t.changes.EndPending([]api.ChangeID{change.ID})
	t.changes.Note = fmt.Sprintf("%s%s; %d slots stay where they are", history.CancelledBy, t.changes.Actor, kept)
	if t.state.Placement.removePins(t, func(pin Pin) bool { return pin.Change == change.ID }) > 0 {
		t.changes.Note += "; its keys are not pinned"
	}
	c.end(t, t.changes.Note)
	t.changes.Cause, t.changes.Result = "cancel "+change.Cause(), change.ID
	return nil
}

// end marks the change, and those that were planned together with it, as cancelled.
func (c Cancel) end(t *Txn, detail string) {
	for _, change := range t.state.history.List() {
		if change.ID != c.Change && (change.With != c.Change || change.Status != api.ChangeRunning) {
			continue
		}
		t.changes.Edit(change.ID, func(change *history.Change) {
			change.Status, change.Finished, change.Last = api.ChangeCancelled, t.info.Clock, t.info.Version()
			change.Detail = history.JoinDetail(change.Detail, detail)
		})
	}
}

// keepSlots sets the wanted replicas of the slots that the change is still moving to their present ones, and returns how
// many there are.
func (c Cancel) keepSlots(t *Txn) (slots int) {
	for number, slot := range t.state.Slots.all() {
		if row := t.state.Slots.want.Row(number); slot.WantedBy == c.Change && !slot.isAsWanted(row) {
			t.slots.setWant(number, slot.wantInPlace(row), 0)
			slots++
		}
	}
	return slots
}

// wantInPlace returns a row of wanted replicas that leaves the slot where it is. If the slot has too few replicas, the
// row is filled up with replicas that were wanted before.
func (s Slot) wantInPlace(row []ring.NodeIndex) []ring.NodeIndex {
	kept := make([]ring.NodeIndex, 0, len(row))
	add := func(index ring.NodeIndex) {
		if len(kept) < len(row) && !slices.Contains(kept, index) {
			kept = append(kept, index)
		}
	}
	for _, replica := range s.ISR {
		add(replica.Node)
	}
	for _, index := range wantedIn(row) {
		add(index)
	}
	for len(kept) < len(row) {
		kept = append(kept, ring.NoNode)
	}
	return kept
}

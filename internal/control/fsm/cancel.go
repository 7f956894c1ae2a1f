package fsm

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// cancelledBy precedes the actor in the detail of a cancelled change.
const cancelledBy = "cancelled by "

// Cancel ends a change. Slots that have not moved yet stay where they are, and a node that the change was draining no
// longer drains.
type Cancel struct {
	Change api.ChangeID `json:"change"`
}

func (c Cancel) apply(t *txn) *api.Problem {
	change, problem := t.state.Change(c.Change)
	if problem != nil {
		return problem
	}
	if !change.isUnfinished() {
		return api.NewProblem(api.CodeConflict, "change %d (%s) is %s", change.ID, change.cause(), change.Status).InField("change")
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
	t.forgetMissedPlans()
	if known := t.state.Node(change.Node); known != nil && known.Draining && change.EmptiesNode() {
		node := *known
		node.Draining, node.DiskFull = false, false
		t.setNode(node.Index, &node)
	}
	t.state.changes.pending = without(t.state.changes.pending, []api.ChangeID{change.ID})
	t.result.Note = fmt.Sprintf("%s%s; %d slots stay where they are", cancelledBy, t.header.Actor, kept)
	if t.state.parts.Placement.removePins(t, func(pin Pin) bool { return pin.Change == change.ID }) > 0 {
		t.result.Note += "; its keys are not pinned"
	}
	c.end(t, t.result.Note)
	t.cause, t.result.Change = "cancel "+change.cause(), change.ID
	return nil
}

// end marks the change, and those that were planned together with it, as cancelled.
func (c Cancel) end(t *txn, detail string) {
	for _, change := range t.state.changes.list {
		if change.ID != c.Change && (change.With != c.Change || change.Status != api.ChangeRunning) {
			continue
		}
		t.editChange(change.ID, func(change *Change) {
			change.Status, change.Finished, change.Last = api.ChangeCancelled, t.header.Time, t.state.Version()
			change.Detail = joinDetail(change.Detail, detail)
		})
	}
}

// keepSlots sets the wanted replicas of the slots that the change is still moving to their present ones, and returns how
// many there are.
func (c Cancel) keepSlots(t *txn) (slots int) {
	for number, slot := range t.state.slots.all() {
		if row := t.state.want.row(number); slot.WantedBy == c.Change && !slot.isAsWanted(row) {
			t.setWant(number, slot.wantInPlace(row), 0)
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

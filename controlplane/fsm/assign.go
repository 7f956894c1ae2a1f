package fsm

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// setWants sets the wanted replicas of all slots in a managed cluster, on behalf of the last of the changes. The slots
// stay where they are, because their primaries move them; only slots that no node has are assigned at once. With all set, the
// change includes slots whose wanted replicas stay the same.
func (t *txn) setWants(rows []ring.NodeIndex, changes []api.ChangeID, all bool) {
	var by api.ChangeID
	if len(changes) > 0 {
		by = changes[len(changes)-1]
	}
	replicas := t.state.Settings.Replicas
	for i := range t.state.slots.count() {
		row := rows[i*replicas : (i+1)*replicas]
		if all || !slices.Equal(row, t.state.want.row(ring.Slot(i))) {
			t.setWant(ring.Slot(i), row, by)
		}
	}
	t.assignUnheld()
}

// assignUnheld assigns the slots that no node has to their wanted replicas.
func (t *txn) assignUnheld() {
	for number, slot := range t.state.slots.all() {
		if slot.Primary != ring.NoNode || slot.Recovering() {
			continue
		}
		if isr := t.initialReplicas(slot, t.state.want.row(number)); len(isr) > 0 {
			first := ownership.Config[Replica]{Epoch: slot.Epoch + 1, Primary: isr[0], ISR: isr}
			t.setSlot(number, slot.with(first, KindAssign, ""))
		}
	}
}

// initialReplicas returns the replicas that a slot begins with. If no node ever had the slot, these are all wanted
// replicas that are up: they agree that the slot is empty. If a node had it before, some stores may still have old state,
// so the slot begins with one replica, whose state then counts.
func (t *txn) initialReplicas(slot Slot, row []ring.NodeIndex) []Replica {
	var isr []Replica
	for _, index := range wantedIn(row) {
		if node := t.state.NodeAt(index); node.Status != api.NodeDown && !t.isLeaving(index) {
			isr = append(isr, node.replica())
		}
	}
	if slot.Epoch > 0 && slot.Kind != KindNone && len(isr) > 1 {
		isr = isr[:1]
	}
	return isr
}

// removeFromWants removes a node from the wanted replicas, and returns how many slots wanted it.
func (t *txn) removeFromWants(index ring.NodeIndex) (slots int) {
	for number, slot := range t.state.slots.all() {
		row := t.state.want.row(number)
		i := slices.Index(row, index)
		if i < 0 {
			continue
		}
		next := append(slices.Delete(slices.Clone(row), i, i+1), ring.NoNode)
		t.setWant(number, next, slot.WantedBy)
		slots++
	}
	return slots
}

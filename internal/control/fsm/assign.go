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
	replicas, emptied := t.state.Settings.Replicas, t.emptiedBy(changes)
	for i := range t.state.slots.count() {
		number, row := ring.Slot(i), rows[i*replicas:(i+1)*replicas]
		isHeld := slices.ContainsFunc(t.state.slots.at(number).ISR, func(r Replica) bool { return emptied[r.Node] })
		if all || isHeld || !slices.Equal(row, t.state.want.row(number)) {
			t.setWant(number, row, by)
		}
	}
	t.assignUnheld()
}

// emptiedBy returns the nodes that changes drain. A drain includes all slots of its node, also those that an earlier change is moving
// away already, so that it ends only when the node holds none.
func (t *txn) emptiedBy(ids []api.ChangeID) map[ring.NodeIndex]bool {
	if t.state.Level < api.AutoReplicasLevel {
		return nil
	}
	emptied := make(map[ring.NodeIndex]bool)
	for _, node := range t.state.Nodes() { // the edits of a plan
		if was := t.before.NodeAt(node.Index); was != nil && !was.Draining && node.Draining && !t.isLeaving(node.Index) {
			emptied[node.Index] = true
		}
	}
	for _, id := range ids {
		change, problem := t.state.Change(id)
		if problem != nil || !change.EmptiesNode() {
			continue
		}
		if node := t.state.Node(change.Node); node != nil && node.Draining {
			emptied[node.Index] = true
		}
	}
	return emptied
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

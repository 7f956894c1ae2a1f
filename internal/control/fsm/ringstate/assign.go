package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// setWants sets the wanted replicas of all slots in a managed cluster, on behalf of the last of the changes. The slots
// stay where they are, because their primaries move them; only slots that no node has are assigned at once. With all set, the
// change includes slots whose wanted replicas stay the same.
func (t *Txn) setWants(rows []ring.NodeIndex, changes []api.ChangeID, all bool) {
	var by api.ChangeID
	if len(changes) > 0 {
		by = changes[len(changes)-1]
	}
	replicas, emptied := t.info.Settings.Replicas, t.emptiedBy(changes)
	for i := range t.state.Slots.Count() {
		number, row := ring.Slot(i), rows[i*replicas:(i+1)*replicas]
		isHeld := slices.ContainsFunc(t.state.Slots.At(number).ISR, func(r Replica) bool { return emptied[r.Node] })
		if all || isHeld || !slices.Equal(row, t.state.Slots.want.Row(number)) {
			t.slots.setWant(number, row, by)
		}
	}
	t.assignUnheld()
}

// emptiedBy returns the nodes that changes drain. A drain includes all slots of its node, also those that an earlier change is moving
// away already, so that it ends only when the node holds none.
func (t *Txn) emptiedBy(ids []api.ChangeID) map[ring.NodeIndex]bool {
	if t.info.Level < api.AutoReplicasLevel {
		return nil
	}
	emptied := make(map[ring.NodeIndex]bool)
	for _, node := range t.state.Nodes.List() { // the edits of a plan
		if was := t.before.Nodes.At(node.Index); was != nil && !was.Draining && node.Draining && !t.nodes.isLeaving(node.Index) {
			emptied[node.Index] = true
		}
	}
	for _, id := range ids {
		change, problem := t.state.history.Change(id)
		if problem != nil || !change.EmptiesNode() {
			continue
		}
		if node := t.state.Nodes.Get(change.Node); node != nil && node.Draining {
			emptied[node.Index] = true
		}
	}
	return emptied
}

// assignUnheld assigns the slots that no node has to their wanted replicas.
func (t *Txn) assignUnheld() {
	for number, slot := range t.state.Slots.all() {
		if slot.Primary != ring.NoNode || slot.Recovering() {
			continue
		}
		if isr := t.initialReplicas(slot, t.state.Slots.want.Row(number)); len(isr) > 0 {
			first := ownership.Config[Replica]{Epoch: slot.Epoch + 1, Primary: isr[0], ISR: isr}
			t.slots.set(number, slot.with(first, KindAssign, ""))
		}
	}
}

// initialReplicas returns the replicas that a slot begins with. If no node ever had the slot, these are all wanted
// replicas that are up: they agree that the slot is empty. If a node had it before, some stores may still have old state,
// so the slot begins with one replica, whose state then counts.
func (t *Txn) initialReplicas(slot Slot, row []ring.NodeIndex) []Replica {
	var isr []Replica
	for _, index := range wantedIn(row) {
		if node := t.state.Nodes.At(index); node.Status != api.NodeDown && !t.nodes.isLeaving(index) {
			isr = append(isr, node.replica())
		}
	}
	if slot.Epoch > 0 && slot.Kind != KindNone && len(isr) > 1 {
		isr = isr[:1]
	}
	return isr
}

// removeFromWants removes a node from the wanted replicas, and returns how many slots wanted it.
func (e *slotEditor) removeFromWants(index ring.NodeIndex) (slots int) {
	for number, slot := range e.state.Slots.all() {
		row := e.state.Slots.want.Row(number)
		i := slices.Index(row, index)
		if i < 0 {
			continue
		}
		next := append(slices.Delete(slices.Clone(row), i, i+1), ring.NoNode)
		e.setWant(number, next, slot.WantedBy)
		slots++
	}
	return slots
}

package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// failOver makes a replica for which up is true the primary of every slot whose primary is not up, and assigns slots
// that no node has. Replicas for which stopped is true stay in sync. It counts, by the index of the previous primary, the slots
// that moved and those without any replica that is up.
func (t *Txn) failOver(up, stopped func(Replica) bool) (moved, stranded map[ring.NodeIndex]int) {
	moved, stranded = make(map[ring.NodeIndex]int), make(map[ring.NodeIndex]int)
	for number, slot := range t.state.Slots.all() {
		switch t.slots.failOverSlot(number, up, stopped) {
		case ownership.Moved:
			moved[slot.Primary]++
		case ownership.Stranded:
			stranded[slot.Primary]++
		}
	}
	t.assignUnheld()
	return moved, stranded
}

func (e *slotEditor) failOverSlot(number ring.Slot, up, stopped func(Replica) bool) ownership.Outcome {
	slot := e.state.Slots.At(number)
	up, stopped = e.avoidCutOff(slot, up, stopped)
	next, outcome := ownership.FailoverAfterStop(slot.config(), up, stopped, e.state.preferredPrimary(number))
	if outcome == ownership.Moved {
		e.set(number, slot.with(next, SlotKind(ownership.Promote), ""))
	}
	return outcome
}

// noneStopped is for a failover in which every replica that is down leaves the in-sync set.
func noneStopped(Replica) bool { return false }

// removeEnded removes nodes whose processes have ended from the in-sync sets of the slots that other nodes serve. Otherwise each
// primary would propose that, and requests wait for it.
func (e *slotEditor) removeEnded(nodes []ring.NodeIndex) {
	if len(nodes) == 0 {
		return
	}
	ended := func(r Replica) bool { return slices.Contains(nodes, r.Node) }
	for number, slot := range e.state.Slots.all() {
		config := slot.config()
		if !config.Assigned() || !e.state.Nodes.up(config.Primary) {
			continue
		}
		if next, outcome := ownership.WithoutEnded(config, ended); outcome == ownership.Moved {
			e.set(number, slot.with(next, SlotKind(ownership.Shrink), ""))
		}
	}
}

// FailsOver reports whether other nodes can serve all slots of a node as soon as it is down. Nodes for which lost returns true do
// not count.
func (v View) FailsOver(node *Node, lost func(api.NodeID) bool) bool {
	if v.info.Lends() {
		hasStandIn := slices.ContainsFunc(v.Nodes.byIndex, func(other *Node) bool { return other != node && other.mayStandIn() && !lost(other.ID()) })
		return node.ResetsOnDown() && !v.keepsSlotsForMaintenance(node) && hasStandIn
	}
	if v.info.Settings.State != api.StateManaged {
		return false
	}
	canServe := func(r Replica) bool {
		return r.Node != node.Index && v.Nodes.up(r) && !lost(v.Nodes.At(r.Node).Registration.ID)
	}
	for _, slot := range v.Slots.all() {
		if slot.Primary == node.Index && !slices.ContainsFunc(slot.ISR, canServe) {
			return false
		}
	}
	return true
}

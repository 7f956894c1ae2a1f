package planner

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// movableSlots returns the slots that a plan may move: all except those in recovery, which a store may still report, and
// those of pinned nodes.
func movableSlots(state *fsm.State, table *ring.Table, changes []api.ChangeID) []ring.Slot {
	pinned := pinnedNodes(state, changes)
	free := make([]ring.Slot, 0, len(table.Epochs))
	for slot := range table.Epochs {
		stays := slices.ContainsFunc(table.ReplicasOf(ring.Slot(slot)), func(index ring.NodeIndex) bool { return pinned[index] })
		if !stays && !state.Slots.At(ring.Slot(slot)).Recovering() {
			free = append(free, ring.Slot(slot))
		}
	}
	return free
}

// pinnedNodes returns the nodes that are down or unchecked, but keep their slots: their state is needed, the governor holds them, they are
// in maintenance, or the plan does not include their expiry.
func pinnedNodes(state *fsm.State, changes []api.ChangeID) map[ring.NodeIndex]bool {
	expiring, planned := make(map[api.NodeID]bool), make(map[api.NodeID]bool)
	for _, change := range state.History().Pending() {
		if change.IsExpiry() {
			expiring[change.Node] = true
			planned[change.Node] = planned[change.Node] || slices.Contains(changes, change.ID)
		}
	}
	pinned, lends := make(map[ring.NodeIndex]bool), lenders(state)
	for _, node := range state.Nodes.List() {
		id := node.Registration.ID
		awaited := !planned[id] && (expiring[id] || node.Maintained(state.Time()))
		isAbsent := (node.Status == api.NodeDown || node.Unchecked) && !node.Draining && !lends[node.Index]
		if isAbsent && (!replaceable(state, node) || node.Held || awaited) {
			pinned[node.Index] = true
		}
	}
	return pinned
}

// replaceable reports whether other nodes may take over the slots of a node that is down.
func replaceable(state *fsm.State, node *ringstate.Node) bool {
	if state.HandsOver() {
		return node.Out
	}
	return node.ResetsOnDown()
}

// mayMoveWaiting reports whether an operator requested one of the changes in a way that allows slots to leave nodes with
// on_down "wait", without their state.
func mayMoveWaiting(state *fsm.State, changes []api.ChangeID) bool {
	for _, id := range changes {
		change, problem := state.History().Change(id)
		if problem == nil && (change.Kind == "rebalance" || change.Kind == "weight") {
			return true
		}
	}
	return false
}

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

// mayMoveWaiting reports whether one of the changes is a rebalance. No other change takes slots from a node with on_down "wait" that stays.
func mayMoveWaiting(state *fsm.State, changes []api.ChangeID) bool {
	return state.History().HasKind(changes, "rebalance")
}

// keepWaitingSlots leaves each slot on its node if that has on_down "wait" and is not drained, whatever pins and exceptions ask for.
func (l *layout) keepWaitingSlots(now *ring.Table) {
	for slot, index := range now.Owners {
		if node := l.state.Nodes.At(index); node != nil && !node.ResetsOnDown() && !node.Draining {
			l.want[slot] = index
		}
	}
}

// withoutSuspects takes the suspect nodes and their slots out of a plan in mode none, if a healthy node can take slots. A suspect node may
// have failed, and slots that it got would wait for it although their state is elsewhere.
func withoutSuspects(state *fsm.State, table *ring.Table, nodes []ring.Candidate, free []ring.Slot) ([]ring.Candidate, []ring.Slot) {
	isHealthy := func(c ring.Candidate) bool { return isHealthy(state.Nodes.At(c.Index)) }
	isSuspect := func(index ring.NodeIndex) bool { return isSuspect(state.Nodes.At(index)) }
	if !slices.ContainsFunc(nodes, isHealthy) {
		return nodes, free
	}
	return slices.DeleteFunc(nodes, func(c ring.Candidate) bool { return isSuspect(c.Index) }),
		slices.DeleteFunc(free, func(slot ring.Slot) bool { return isSuspect(table.Primary(slot)) })
}

// avoidSuspects is withoutSuspects for the slots that a second pass would move, such as those that return from a pin. Each stays where it
// is, or goes to a healthy node if its own leaves.
func (l *layout) avoidSuspects() {
	var healthy []ring.Contender
	for _, node := range l.state.Nodes.List() {
		if isHealthy(node) && l.usable[node.Index] {
			healthy = append(healthy, ring.NewContender(node.Index, node.ID(), node.Registration.Weight))
		}
	}
	if l.state.HandsOver() || len(healthy) == 0 {
		return
	}
	for slot, index := range current(l.state).Owners {
		switch {
		case l.want[slot] == index || !isSuspect(l.state.Nodes.At(l.want[slot])):
		case l.usable[index]:
			l.want[slot] = index
		default:
			l.want[slot] = ring.FirstInOrder(ring.Slot(slot), healthy)
		}
	}
}

func isHealthy(node *ringstate.Node) bool { return node.Schedulable() && node.Status == api.NodeUp }

// isSuspect reports whether a node could get slots, but may have failed.
func isSuspect(node *ringstate.Node) bool {
	return node != nil && node.Schedulable() && node.Status == api.NodeSuspect
}

// countLeavingWaiting counts the slots that move off nodes with on_down "wait".
func countLeavingWaiting(state *fsm.State, nodes []api.PlanNode) (slots int) {
	for _, node := range nodes {
		if known := state.Nodes.Get(node.ID); known != nil && !known.ResetsOnDown() {
			slots += node.Leaves
		}
	}
	return slots
}

package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// In mode none, a node with on_down "reset" that fails, stops or is drained does not lose its slots. It is away, and lends each of them to
// a stand-in: the first node in the slot's order that can serve, and that it would not overload. A stand-in that goes away lends the slot
// on. When a node is back, it gets exactly the slots that it has lent, and no other slot moves.
//
// Every command ends with lendSlots, so one ring version says that a node is down and who serves its slots. Lending can be undone, so
// the eviction governor does not limit it. Plans distribute the slots as if none were lent: see UnlentTable. Nodes with on_down "wait"
// neither lend nor borrow, because their state must stay.

// CanLend reports whether other nodes serve the slots of a node that is away, without a plan.
func (v View) CanLend(node *Node) bool {
	return v.info.Lends() && node.ResetsOnDown() && slices.ContainsFunc(v.Nodes.byIndex, (*Node).mayStandIn)
}

// WouldLend reports whether a node keeps its slots if it goes down now. It does not if only nodes that cannot borrow could serve them.
func (v View) WouldLend(node *Node) bool {
	if !v.info.Lends() || !node.ResetsOnDown() {
		return false
	}
	isStandIn := func(other *Node) bool { return other != node && other.mayStandIn() }
	return slices.ContainsFunc(v.Nodes.byIndex, isStandIn) || !v.Nodes.otherAvailable(node)
}

func (n *Node) mayStandIn() bool { return n != nil && n.ResetsOnDown() && n.Schedulable() }

// ownNode returns the node to which a slot belongs, NoNode if that was removed.
func (n *Nodes) ownNode(slot *Slot) ring.NodeIndex {
	if len(slot.Lenders) == 0 {
		return slot.Primary
	}
	if node := n.Get(slot.Lenders[0]); node != nil {
		return node.Index
	}
	return ring.NoNode
}

// UnlentTable returns the ring as it will be when all nodes are back.
func (v View) UnlentTable() *ring.Table {
	table := v.Table()
	for number, slot := range v.Slots.each() {
		if len(slot.Lenders) > 0 {
			table.Owners[number] = v.Nodes.ownNode(slot)
		}
	}
	return table
}

// Lent returns how many of its own slots each node has lent.
func (s *Slots) Lent() map[api.NodeID]int {
	lent := make(map[api.NodeID]int)
	for _, slot := range s.each() {
		if len(slot.Lenders) > 0 {
			lent[slot.Lenders[0]]++
		}
	}
	return lent
}

// lendSlots lends the slots of nodes that are away, and returns those of nodes that are back. The changes that the command has made for
// such nodes count the moves.
func (t *Txn) lendSlots() {
	if !t.info.Lends() || t.info.Generation != t.before.info.Generation {
		return // after a restore, the plan that follows lends
	}
	t.nodes.updateAway()
	mayMove := len(t.slots.old) > 0 || t.nodes.isCopy && t.nodes.changesLending()
	if !mayMove {
		return
	}
	l, lost := newLending(t), make(map[api.NodeID]int)
	for number, slot := range t.state.Slots.all() {
		if !slot.Recovering() {
			l.place(number, slot.Lenders, slot.Primary)
		}
	}
	for _, moved := range l.finish() {
		lost[t.before.Nodes.At(t.before.Slots.At(moved.number).Primary).ID()]++
	}
	if len(lost) == 0 {
		return
	}
	t.slots.replaceWants(t.state.Slots.primaries())
	for _, change := range t.changes.Made() {
		moved, isLossy := 0, false
		for id, slots := range lost {
			if id != "" && (id == change.Node || change.Kind == api.ChangeKindSync) {
				node := t.state.Nodes.Get(id)
				moved, isLossy = moved+slots, isLossy || node == nil || node.Status == api.NodeDown
			}
		}
		if moved > 0 {
			change.Progress = api.Progress{Done: moved, Total: moved}
		}
		if moved > 0 && t.hasState() {
			change.LeavesState, change.Lossy = moved, isLossy
		}
	}
}

// changesLending reports whether the command has changed who lends or who may borrow, while a node is or was away.
func (e *nodeEditor) changesLending() bool {
	isAway := func(node *Node) bool { return node != nil && node.Away }
	isSame := func(was, is *Node) bool {
		return was == is || was != nil && is != nil && was.Away == is.Away && was.mayStandIn() == is.mayStandIn()
	}
	before, after := e.before.Nodes.byIndex, e.state.Nodes.byIndex
	return (slices.ContainsFunc(after, isAway) || slices.ContainsFunc(before, isAway)) && !slices.EqualFunc(before, after, isSame)
}

// updateAway decides which nodes are away. A node that is down stays until its expiry is planned, if that is pending. One that is back
// stays away until its return is planned, unless no other node could serve meanwhile.
func (e *nodeEditor) updateAway() {
	mayChange := func(node *Node) bool { return node != nil && (node.Away || node.ResetsOnDown() && !node.Schedulable()) }
	if !slices.ContainsFunc(e.state.Nodes.byIndex, mayChange) {
		return
	}
	expiring, joining := make(map[api.NodeID]bool), e.state.history.Joining()
	for _, change := range e.state.history.Pending() {
		expiring[change.Node] = expiring[change.Node] || change.IsExpiry()
	}
	isAnyServing := slices.ContainsFunc(e.state.Nodes.byIndex, func(node *Node) bool {
		return node.mayStandIn() && !(node.Away && joining[node.ID()])
	})
	for _, known := range e.state.Nodes.byIndex {
		if !mayChange(known) {
			continue
		}
		node := *known
		switch {
		case !node.ResetsOnDown():
			node.Away = false
		case node.Schedulable():
			node.Away = joining[node.ID()] && isAnyServing
		default:
			node.Away = node.Away || !expiring[node.ID()]
		}
		if node.Held && e.state.CanLend(known) {
			e.supersedeExpiries(known)
			node.Held = false
		}
		if node.Away != known.Away || node.Held != known.Held {
			e.set(node.Index, &node)
		}
	}
}

// nextEpoch returns the epoch of a slot that moves. In a cluster of caches, it is at least the number of the new ring version. So the lowest
// epoch of a node's slots is a new one whenever the node has had no slot in between. Below api.CacheEpochLevel, caches get that one.
func (e *slotEditor) nextEpoch(slot Slot) ring.Epoch {
	if !e.state.info.Settings.Cache {
		return slot.Epoch + 1
	}
	return max(slot.Epoch, api.EpochFloor(e.state.info.Generation)+ring.Epoch(e.state.info.Number)) + 1
}

// renewEpochs gives all slots new epochs when the nodes become caches. They may have missed purges until now.
func (e *slotEditor) renewEpochs() {
	for number, slot := range e.state.Slots.all() {
		if slot.Primary != ring.NoNode {
			slot.Epoch = e.nextEpoch(slot)
			e.set(number, slot)
		}
	}
}

// withoutNode returns a slot without a node that is removed. If the slot is that node's own, the node remains its first lender, so that the
// next plan finds a new node for just these slots, while stand-ins serve them.
func (s Slot) withoutNode(node *Node) Slot {
	lenders := slices.Clone(s.Lenders)
	if i := slices.Index(lenders, node.ID()); i > 0 {
		lenders = slices.Delete(lenders, i, i+1)
	}
	if s.Primary == node.Index && len(lenders) == 0 && node.ResetsOnDown() {
		lenders = []api.NodeID{node.ID()}
	}
	if s.Primary == node.Index || s.Awaits == node.ID() {
		s = s.unassigned()
	}
	s.Lenders = lenders
	return s
}

func (s *Slots) primaries() []ring.NodeIndex {
	rows := make([]ring.NodeIndex, s.Count())
	for number, slot := range s.each() {
		rows[number] = slot.Primary
	}
	return rows
}

package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// lending chooses the primaries of slots in mode none.
type lending struct {
	state    View
	nodes    *nodeEditor
	slots    *slotEditor
	standIns []ring.Contender

	open        []ring.Slot    // get their stand-ins last, when it is known how many other slots each one serves
	openLenders [][]api.NodeID // of these slots
	moved       []flippedSlot
}

// flippedSlot is a slot that has got another primary.
type flippedSlot struct {
	number ring.Slot
	from   ring.NodeIndex
}

func newLending(t *Txn) *lending {
	var shared, kept []ring.Contender
	isKept := t.state.Placement.KeptNodes()
	for _, node := range t.state.Nodes.byIndex {
		if !node.mayStandIn() || node.Away || t.nodes.isLeaving(node.Index) {
			continue
		}
		contender := ring.NewContender(node.Index, node.ID(), node.Registration.Weight)
		if isKept[node.ID()] {
			kept = append(kept, contender)
		} else {
			shared = append(shared, contender)
		}
	}
	if len(shared) == 0 {
		shared = kept
	}
	isSuspect := func(c ring.Contender) bool { return t.state.Nodes.At(c.Index).Status == api.NodeSuspect }
	if healthy := slices.DeleteFunc(slices.Clone(shared), isSuspect); len(healthy) > 0 && t.info.Level >= api.SpreadLevel {
		shared = healthy
	}
	return &lending{state: t.state, nodes: &t.nodes, slots: &t.slots, standIns: shared}
}

// place gives a slot to the first of its lenders that is back, or else to holder, which may be NoNode. If that is away too, finish gives the
// slot to a stand-in.
func (l *lending) place(number ring.Slot, lenders []api.NodeID, holder ring.NodeIndex) {
	back := slices.IndexFunc(lenders, func(id api.NodeID) bool {
		node := l.state.Nodes.Get(id)
		return node != nil && !node.Away
	})
	node := l.state.Nodes.At(holder)
	mayNotBorrow := len(lenders) > 0 && (node == nil || !node.ResetsOnDown())
	needsStandIn := mayNotBorrow || node != nil && node.Away
	switch {
	case back >= 0:
		l.assign(number, lenders[:back], l.state.Nodes.Get(lenders[back]).Index)
	case mayNotBorrow && node != nil && len(l.standIns) == 0:
		l.assign(number, nil, holder) // it has state that must stay from now on
	case !needsStandIn || len(l.standIns) == 0:
		l.assign(number, lenders, holder)
	case mayNotBorrow:
		l.open, l.openLenders = append(l.open, number), append(l.openLenders, lenders)
	default:
		l.open, l.openLenders = append(l.open, number), append(l.openLenders, append(slices.Clip(lenders), node.ID()))
	}
}

// finish lends the slots that need a stand-in, and returns all slots that have moved.
func (l *lending) finish() []flippedSlot {
	if len(l.open) == 0 {
		return l.moved
	}
	held := l.state.Slots.Held()
	for _, number := range l.open {
		held[l.state.Slots.At(number).Primary]--
	}
	for i, standIn := range l.choose(l.open, held) {
		l.assign(l.open[i], l.openLenders[i], standIn)
	}
	return l.moved
}

// choose returns the stand-ins for some slots. held has the number of other slots that each node serves.
func (l *lending) choose(slots []ring.Slot, held map[ring.NodeIndex]int) []ring.NodeIndex {
	if l.state.info.Level >= api.SpreadLevel {
		return ring.Lend(slots, l.standIns, held)
	}
	chosen := make([]ring.NodeIndex, len(slots))
	for i, number := range slots {
		chosen[i] = ring.FirstInOrder(number, l.standIns)
	}
	return chosen
}

// placeAsPlanned makes a slot the own slot of a node. If the node is away, the slot stays where it is, unless another stand-in has taken it.
func (l *lending) placeAsPlanned(number ring.Slot, own ring.NodeIndex, taken map[ring.Slot]ring.NodeIndex) {
	slot, node := l.state.Slots.At(number), l.state.Nodes.At(own)
	holder := l.state.Nodes.At(slot.Primary)
	if node == nil || !node.Away || holder == nil || l.nodes.isLeaving(holder.Index) {
		l.place(number, nil, own)
		return
	}
	lenders, hasNewNode := slot.Lenders, own != l.state.Nodes.ownNode(&slot)
	if hasNewNode {
		lenders = []api.NodeID{node.ID()}
	}
	taker, isTaken := taken[number]
	switch {
	case isTaken && len(lenders) > 0:
		l.place(number, lenders, taker)
	case own == slot.Primary, hasNewNode && !holder.mayStandIn():
		l.place(number, nil, own)
	default:
		l.place(number, lenders, slot.Primary)
	}
}

// taken returns the slots that one of the takers would get if all were lent anew after a plan, each with that node.
func (l *lending) taken(rows []ring.NodeIndex, isRebalance bool) map[ring.Slot]ring.NodeIndex {
	var lent []ring.Slot
	held := make(map[ring.NodeIndex]int)
	for number, own := range rows {
		held[own]++
		if node := l.state.Nodes.At(own); node != nil && node.Away {
			lent = append(lent, ring.Slot(number))
		}
	}
	takers, taken := l.takers(rows, isRebalance), make(map[ring.Slot]ring.NodeIndex)
	for i, standIn := range l.choose(lent, held) {
		if takers[standIn] {
			taken[lent[i]] = standIn
		}
	}
	return taken
}

// takers returns the stand-ins that get their share of the lent slots with a plan: those that get their first own slots, or with
// isRebalance all.
func (l *lending) takers(rows []ring.NodeIndex, isRebalance bool) map[ring.NodeIndex]bool {
	takers := make(map[ring.NodeIndex]bool)
	for _, own := range rows {
		takers[own] = true
	}
	delete(takers, ring.NoNode)
	if !isRebalance {
		for _, slot := range l.state.Slots.each() {
			delete(takers, l.state.Nodes.ownNode(slot))
		}
	}
	return takers
}

// assign sets the lenders and the primary of a slot.
func (l *lending) assign(number ring.Slot, lenders []api.NodeID, primary ring.NodeIndex) {
	slot := l.state.Slots.At(number)
	if len(lenders) == 0 {
		lenders = nil // as in a snapshot
	}
	hasMoved := primary != slot.Primary
	if hasMoved {
		l.moved = append(l.moved, flippedSlot{number: number, from: slot.Primary})
		slot = Slot{Epoch: l.slots.nextEpoch(slot), Primary: primary, Kind: KindFlip, Known: slot.Known}
		if node := l.state.Nodes.At(primary); node != nil {
			slot.ISR = node.soleISR()
		}
	}
	if hasMoved || !slices.Equal(lenders, slot.Lenders) {
		slot.Lenders = lenders
		l.slots.set(number, slot)
	}
}

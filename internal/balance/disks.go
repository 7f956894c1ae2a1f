package balance

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api/ring"
)

// A disk is filling if its slots take more than fillBegin of the room that they can have. The node then gives replicas away until they
// take fillAfter. No copy brings a node above that, so no replica comes back.
const fillBegin, fillAfter = 0.8, 0.7

// fill returns how much of its room a node would use with a slot of so many more bytes; 0 if that is not known.
func (p *placing) fill(n *node, bytes uint64) float64 {
	if !n.Disk.IsKnown {
		return 0
	}
	return (float64(n.Disk.Used) + float64(bytes)*p.diskPerByte) / max(1, float64(n.Disk.Used)+float64(n.Disk.Room))
}

// relieveDisks moves the largest replicas of filling disks to the emptiest ones.
func (p *placing) relieveDisks() {
	for _, from := range p.nodes {
		if p.fill(from, 0) <= fillBegin {
			continue
		}
		copied := p.round.Copied
		for _, slot := range p.largestOf(from) {
			if p.fill(from, 0) <= fillAfter || !p.mayCopyMore() {
				break
			}
			p.giveAway(slot, from)
		}
		if p.round.Copied > copied {
			p.round.Filling = append(p.round.Filling, from.Index)
		}
	}
}

// largestOf returns the slots with state of which a node has a replica, the largest first.
func (p *placing) largestOf(n *node) (slots []ring.Slot) {
	for i, slot := range p.Slots {
		if slot.Bytes > 0 && slices.Contains(p.row(ring.Slot(i)), n.Index) {
			slots = append(slots, ring.Slot(i))
		}
	}
	slices.SortStableFunc(slots, func(a, b ring.Slot) int { return cmp.Compare(p.Slots[b].Bytes, p.Slots[a].Bytes) })
	return slots
}

func (p *placing) giveAway(slot ring.Slot, from *node) {
	place, bytes := slices.Index(p.row(slot), from.Index), p.Slots[slot].Bytes
	var emptiest *node
	for _, to := range p.nodes {
		if p.mayChange(slot) && p.mayCopy(slot, place, to) && (emptiest == nil || p.fill(to, bytes) < p.fill(emptiest, bytes)) {
			emptiest = to
		}
	}
	if emptiest == nil {
		return
	}
	if p.copyTo(slot, place, emptiest); place == 0 {
		p.handOver(slot, from, emptiest, 0)
	}
}

package balance

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api/ring"
)

// A disk is filling if its slots take more than fillBegin of the room that they can have. The node then gives replicas away until they
// take fillAfter. No copy brings a node above that, so no replica comes back.
const fillBegin, fillAfter = 0.8, 0.7

// IsFilling reports whether a round would move replicas to emptier disks.
func (d Disk) IsFilling() bool { return d.fill(0) > fillBegin }

// Holds reports whether a disk would not be filling if its slots took so many bytes in all. That is so if the disk is not known.
func (d Disk) Holds(bytes float64) bool { return d.fill(bytes-float64(d.Used)) <= fillBegin }

// fill returns how much of its room a disk would use with so many more bytes; 0 if that is not known.
func (d Disk) fill(more float64) float64 {
	if !d.IsKnown {
		return 0
	}
	return (float64(d.Used) + more) / max(1, float64(d.Used)+float64(d.Room))
}

// fill returns how much of its room a node would use with a slot of so many more bytes. The replicas that it gives away in this round
// still count: it may delete them only after the slot has arrived.
func (p *placing) fill(n *node, bytes uint64) float64 {
	return n.Disk.fill(float64(bytes) * p.diskPerByte)
}

// relieveDisks moves the largest replicas of filling disks to the emptiest ones.
func (p *placing) relieveDisks() {
	for _, from := range p.nodes {
		if !from.Disk.IsFilling() {
			continue
		}
		copied := p.round.Copied
		for _, slot := range p.largestOf(from) {
			if from.Disk.fill(-float64(from.given)) <= fillAfter || !p.mayCopyMore() {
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
		if p.mayChange(slot, place) && p.mayCopy(slot, place, to) && (emptiest == nil || p.fill(to, bytes) < p.fill(emptiest, bytes)) {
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

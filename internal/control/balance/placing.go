package balance

import (
	"math"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

const (
	// A round begins if a node has more than 1 + beginAbove times its goal, plus chanceFactor standard deviations of its count of
	// requests. It ends at 1 + endAbove.
	beginAbove, endAbove = 0.03, 0.02
	chanceFactor         = 4
	// heavyShare is the part of a node's share from which on a slot is heavy.
	heavyShare = 0.1

	// A round changes at most an eighth of the slots. It copies at most copiesMax, and begins no copy after copiedBytesMax.
	changesDivisor = 8
	copiesMax      = 64
	copiedBytesMax = 4 << 30
)

// placing is a round in progress.
type placing struct {
	Ring
	nodes   []*node
	byIndex map[ring.NodeIndex]*node
	changed map[ring.Slot]bool
	round   Round

	meanBytes   float64 // of the slots that have state
	diskPerByte float64 // what a byte of a slot takes on a disk
}

// node is a Node with the slots of which it is the primary.
type node struct {
	Node
	share  float64 // of the load
	chance float64 // how far chance may put its load above its share, relative to that
	before float64 // its load at the start, relative to its goal
	given  uint64  // bytes on its disk of the replicas that it gives away

	slots []ring.Slot // that have load
	load  float64     // of those that count at present
	floor float64     // below which no move brings it: its busiest slot, or its fixed ones
}

func (n *node) goal() float64      { return max(n.share, n.floor, math.SmallestNonzeroFloat64) }
func (n *node) level() float64     { return n.load / n.goal() }
func (n *node) isOverloaded() bool { return n.level() > 1+beginAbove+n.chance }

func newPlacing(r Ring) *placing {
	p := &placing{Ring: r, byIndex: make(map[ring.NodeIndex]*node), changed: make(map[ring.Slot]bool), diskPerByte: 1}
	var weights, total, used, stored, withState float64
	for _, given := range r.Nodes {
		n := &node{Node: given}
		p.nodes, p.byIndex[n.Index] = append(p.nodes, n), n
		weights, used = weights+float64(n.Weight), used+float64(n.Disk.Used)
	}
	var requests float64
	for i, slot := range r.Slots {
		if primary := p.byIndex[p.row(ring.Slot(i))[0]]; primary != nil && slot.Load > 0 {
			primary.slots, total, requests = append(primary.slots, ring.Slot(i)), total+slot.Load, requests+slot.Rate*r.Measured.Seconds()
		}
		if slot.Bytes > 0 {
			stored, withState = stored+float64(slot.Bytes), withState+1
		}
	}
	if stored > 0 {
		p.meanBytes, p.diskPerByte = stored/withState, max(1, used/(stored*float64(r.Replicas)))
	}
	for _, n := range p.nodes {
		part := float64(n.Weight) / weights
		if n.share = total * part; requests > 0 {
			n.chance = chanceFactor / math.Sqrt(requests*part)
		}
		p.count(n, 0)
		n.before = n.level()
	}
	return p
}

func (p *placing) row(slot ring.Slot) []ring.NodeIndex {
	return p.Rows[int(slot)*p.Replicas : (int(slot)+1)*p.Replicas]
}

// count adds up a node's slots that are fixed, or have at least some load.
func (p *placing) count(n *node, least float64) {
	var fixed, busiest float64
	n.load = 0
	for _, slot := range n.slots {
		load := p.Slots[slot].Load
		if p.Fixed[slot] {
			fixed += load
		}
		if load >= least || p.Fixed[slot] {
			n.load, busiest = n.load+load, max(busiest, load)
		}
	}
	n.floor = max(fixed, busiest)
}

// peak returns the node that is furthest above its goal, and its level. It returns nil if there are no nodes.
func (p *placing) peak() (busiest *node, level float64) {
	for _, n := range p.nodes {
		if busiest == nil || n.level() > level {
			busiest, level = n, n.level()
		}
	}
	return busiest, level
}

// isWorthIt reports whether the round has relieved a node noticeably, and has left none worse off than the worst one was.
func (p *placing) isWorthIt() bool {
	isRelieved := func(n *node) bool { return n.before > 1+beginAbove+n.chance && n.before-n.level() >= endAbove }
	return p.round.After <= p.round.Before && slices.ContainsFunc(p.nodes, isRelieved)
}

// mayChange reports whether a place of a slot's row may get another node.
func (p *placing) mayChange(slot ring.Slot, place int) bool {
	return (place > 0 || !p.Fixed[slot]) && !p.changed[slot] && len(p.changed) < len(p.Slots)/changesDivisor
}

func (p *placing) mayCopyMore() bool {
	return p.round.Copied < copiesMax && p.round.CopiedBytes < copiedBytesMax
}

// mayCopy reports whether a node may replace the replica at a place of a slot's row.
func (p *placing) mayCopy(slot ring.Slot, place int, to *node) bool {
	row := p.row(slot)
	if to.TakesNothing || slices.Contains(row, to.Index) || p.fill(to, p.Slots[slot].Bytes) > fillAfter {
		return false
	}
	var buffer [api.ReplicasMax]ring.NodeIndex
	next := append(buffer[:0], row...)
	next[place] = to.Index
	if slices.ContainsFunc(row, func(index ring.NodeIndex) bool { return index != ring.NoNode && p.byIndex[index] == nil }) {
		return to.Zone == "" || to.Zone == p.zoneOf(row[place]) // the zone of that other node is not known
	}
	return Zones(next, p.zoneOf) >= Zones(row, p.zoneOf)
}

func (p *placing) zoneOf(index ring.NodeIndex) string { return p.byIndex[index].Zone }

// copyTo has a node replace the replica at a place of a slot's row.
func (p *placing) copyTo(slot ring.Slot, place int, to *node) {
	row, bytes := p.row(slot), p.Slots[slot].Bytes
	from, onDisk := p.byIndex[row[place]], uint64(float64(bytes)*p.diskPerByte)
	from.given += onDisk
	to.Disk.Used, to.Disk.Room = to.Disk.Used+onDisk, to.Disk.Room-min(to.Disk.Room, onDisk)
	row[place], p.changed[slot] = to.Index, true
	p.round.Copied, p.round.CopiedBytes = p.round.Copied+1, p.round.CopiedBytes+bytes
}

// handOver moves a slot's load from one node to another, and counts both again.
func (p *placing) handOver(slot ring.Slot, from, to *node, least float64) {
	if at := slices.Index(from.slots, slot); at >= 0 {
		from.slots, to.slots = slices.Delete(from.slots, at, at+1), append(to.slots, slot)
	}
	p.count(from, least)
	p.count(to, least)
}

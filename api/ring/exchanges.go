package ring

import "slices"

const (
	// A search for exchanges ends after triesMax pairs of slots, or after triesInVainMax in a row without a result. The leader does
	// nothing else while it plans, and zones or weights can make the aim impossible.
	triesMax       = 1 << 17
	triesInVainMax = 1 << 14
	// slotStride is a prime above the highest number of slots. So its multiples reach every slot, from all over the ring.
	slotStride = 104_729
)

// spreadFailovers chooses the primary of each slot, and the order of its followers. Of the assignments that are equally good by the other
// rules, it looks for one in which no failure overloads a node. It returns the new rows.
func (p *placement) spreadFailovers(rows []rank, load []int, mayCopy bool) []rank {
	rows = p.withPrimaries(rows, load)
	for {
		p.orderChangedSlots(rows)
		if !p.exchange(rows, mayCopy) {
			return rows
		}
		again := p.withPrimaries(rows, load) // with other replicas, more primaries may be able to stay
		if p.keptPrimaries(again) <= p.keptPrimaries(rows) {
			p.orderChangedSlots(rows)
			return rows
		}
		rows = again
	}
}

func (p *placement) withPrimaries(rows []rank, load []int) []rank {
	rows = p.sortReplicas(rows)
	choosePrimaries(p, rows, load)
	return rows
}

func (p *placement) keptPrimaries(rows []rank) (kept int) {
	for slot := range p.slots {
		if p.row(rows, slot)[0] == p.present(slot)[0] {
			kept++
		}
	}
	return kept
}

// isUnchanged reports whether a slot has the same primary and the same followers as before, in any order.
func (p *placement) isUnchanged(rows []rank, slot int) bool {
	row := p.row(rows, slot)
	return p.width == p.places && row[0] == p.present(slot)[0] && !slices.ContainsFunc(row, func(node rank) bool { return !p.holds(slot, node) })
}

// orderChangedSlots orders the followers of the slots that change anyway. It begins with a pseudo-random order, so that the slots of two
// nodes that fail together are spread too.
func (p *placement) orderChangedSlots(rows []rank) {
	for slot := range p.slots {
		if row := p.row(rows, slot); p.isUnchanged(rows, slot) {
			copy(row, p.present(slot))
		} else if p.width == 3 && mixHash(slot, row[1]) > mixHash(slot, row[2]) {
			row[1], row[2] = row[2], row[1]
		}
	}
	isFree := func(slot int) bool { return !p.isUnchanged(rows, slot) }
	newSuccession(p.nodes, rows, p.width).order(isFree, func(*takeover) bool { return true })
}

// exchange lets pairs of slots exchange replicas until each failure takes only half of the allowed overload, which leaves the other half to
// a second failure. It reports whether it has made any exchange.
func (p *placement) exchange(rows []rank, mayCopy bool) (hasChanged bool) {
	if p.width < 2 || len(p.allNodes) == p.width {
		return false
	}
	e := &exchanger{placing: p, succession: newSuccession(p.nodes, rows, p.width), mayCopy: mayCopy, gains: make(map[[2]rank]int)}
	var open []int
	for slot := range p.slots {
		e.count(slot, 1)
		if mayCopy || !p.isUnchanged(rows, slot) {
			open = append(open, slot)
		}
	}
	patience := min(triesInVainMax, len(open)*p.slots)
	for try, inVain := 0, 0; e.crowded > 0 && try < triesMax && inVain < patience; try++ {
		slot, round := open[try%len(open)], try/len(open)
		inVain++
		second, third := open[mixHash(try, 1)%uint64(len(open))], open[mixHash(try, 2)%uint64(len(open))]
		if e.tryPair(slot, (slot+(round+1)*slotStride)%p.slots) || e.tryCircle(slot, second, third) {
			inVain, hasChanged = 0, true
		}
	}
	return hasChanged
}

// exchanger is a local search. An exchange of two primaries, or of two followers, leaves each node its numbers of both.
type exchanger struct {
	*succession
	placing *placement
	mayCopy bool            // an exchange may move more replicas, if that lessens the overload
	gains   map[[2]rank]int // by primary and first follower: the number of such slots
	cost    failoverCost
	crowded int // slots that exceed half of the allowed overload
}

// failoverCost sums up the failures of all nodes.
type failoverCost struct {
	overload int // slots that exceed the allowed overload
	skew     int // the squares of the loads, divided by the weights
}

// skewScale keeps the precision in divisions by weights.
const skewScale = 1 << 16

// count adds a slot to the sums, or with -1 takes it out.
func (e *exchanger) count(slot, sign int) {
	failed, node := e.row(slot)[0], e.row(slot)[1]
	pair := [2]rank{failed, node}
	gain := e.gains[pair]
	e.gains[pair] = gain + sign
	load := len(e.slotsOf[node]) + max(gain, gain+sign) // with the slot
	e.cost.skew += sign * (2*load - 1) * (skewScale / e.nodes[node].Weight)
	if load > e.loadMax(node, failed, OverloadPercent) {
		e.cost.overload += sign
	}
	if load > e.loadMax(node, failed, OverloadPercent/2) {
		e.crowded += sign
	}
}

// tryPair makes an exchange between two slots that lowers the cost, and reports whether there is one.
func (e *exchanger) tryPair(slot, other int) bool {
	for i := range e.width {
		for j := range e.width {
			changesSuccession := i < 2 || j < 2
			if (i == 0) == (j == 0) && changesSuccession && e.try(circle{{slot, i}, {other, j}}) {
				return true
			}
		}
	}
	return false
}

// tryCircle is tryPair for the first followers of three slots. Among three nodes or zones, no two slots can exchange these.
func (e *exchanger) tryCircle(a, b, c int) bool {
	return a != b && b != c && c != a && e.try(circle{{a, 1}, {b, 1}, {c, 1}})
}

// circle is an exchange in which each place gets the node of the next one, and the last place that of the first.
type circle []replicaPlace

type replicaPlace struct{ slot, place int }

func (e *exchanger) node(at replicaPlace) rank { return e.row(at.slot)[at.place] }

func (e *exchanger) try(places circle) bool {
	for i, at := range places {
		leaving, entering := e.node(at), e.node(places[(i+1)%len(places)])
		if !e.placing.allows(e.row(at.slot), leaving, entering) || e.placing.fixed(at.slot, leaving) {
			return false
		}
	}
	copies := e.loss(e.placing, places) > 0
	losesPrimary := places[0].place == 0 && e.loss(&primaryChoice{placing: e.placing}, places) > 0
	if losesPrimary || copies && !e.mayCopy {
		return false
	}
	before := e.cost
	e.rotate(places)
	isMoreEven := e.cost.overload == before.overload && e.cost.skew < before.skew
	if e.cost.overload < before.overload || isMoreEven && !copies {
		return true
	}
	slices.Reverse(places)
	e.rotate(places)
	return false
}

// loss returns how much stay value an exchange would cost.
func (e *exchanger) loss(rules constraints, places circle) (loss int) {
	for i, at := range places {
		loss += rules.stayValue(at.slot, e.node(at)) - rules.stayValue(at.slot, e.node(places[(i+1)%len(places)]))
	}
	return loss
}

func (e *exchanger) rotate(places circle) {
	entering := e.node(places[0])
	for _, at := range slices.Backward(places) {
		e.count(at.slot, -1)
		e.row(at.slot)[at.place], entering = entering, e.node(at)
		e.count(at.slot, 1)
	}
}

package balance

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api/ring"
)

const (
	// takersMax is how many of the idlest nodes may get a copy in each step.
	takersMax = 8
	// meanSlotsPerGain is how many slots of the mean size halve the gain of a copy.
	meanSlotsPerGain = 4
)

// step gives the load of a slot to another node.
type step struct {
	slot ring.Slot
	to   *node // nil: there is no step
	gain float64
}

// shed moves load from the nodes above their goals. Only slots count that have at least a part of the mean share.
func (p *placing) shed(part float64) {
	var least float64
	for _, n := range p.nodes {
		least += part * n.share / float64(len(p.nodes))
	}
	for _, n := range p.nodes {
		p.count(n, least)
	}
	for open := slices.Clone(p.nodes); len(open) > 0; {
		from := slices.MaxFunc(open, func(a, b *node) int { return cmp.Compare(a.level(), b.level()) })
		if from.level() <= 1+endAbove {
			return
		}
		next := p.chooseStep(from, least)
		if next.to == nil {
			open = slices.DeleteFunc(open, func(n *node) bool { return n == from })
			continue
		}
		if place := slices.Index(p.row(next.slot), next.to.Index); place > 0 {
			MakePrimary(p.row(next.slot), place)
			p.changed[next.slot] = true
			p.round.Switched++
		} else {
			p.copyTo(next.slot, 0, next.to)
		}
		p.handOver(next.slot, from, next.to, least)
	}
}

// chooseStep prefers a taker that stays within its goal to one that is only better off than the giver was, and then a follower to a copy.
func (p *placing) chooseStep(from *node, least float64) step {
	for _, limit := range []float64{1 + endAbove, from.level() - beginAbove - from.chance} {
		if next := p.bestStep(from, least, limit, p.followers); next.to != nil {
			return next
		}
		if !p.mayCopyMore() {
			continue
		}
		if next := p.bestStep(from, least, limit, p.idlest()); next.to != nil {
			return next
		}
	}
	return step{}
}

// takers returns the nodes that may become the primary of a slot, and what that costs: at least 1.
type takers func(slot ring.Slot) (nodes []*node, cost float64)

// bestStep returns the step that evens the load out most for its cost, and leaves the taker at or below a level. The slot counts
// towards the taker's goal, since it may become its busiest.
func (p *placing) bestStep(from *node, least, limit float64, takersOf takers) (best step) {
	for _, slot := range from.slots {
		load := p.Slots[slot].Load
		if load < least || !p.mayChange(slot, 0) {
			continue
		}
		nodes, cost := takersOf(slot)
		for _, to := range nodes {
			gain := load * ((2*from.load-load)/from.share - (2*to.load+load)/to.share) / cost // of the sum of load² / share
			if gain > best.gain && to.load+load <= limit*max(to.goal(), load) {
				best = step{slot, to, gain}
			}
		}
	}
	return best
}

func (p *placing) followers(slot ring.Slot) (nodes []*node, cost float64) {
	for _, index := range p.row(slot)[1:] {
		if n := p.byIndex[index]; n != nil && !n.TakesNothing {
			nodes = append(nodes, n)
		}
	}
	return nodes, 1
}

// idlest returns the takers that would need a copy.
func (p *placing) idlest() takers {
	sorted := slices.SortedStableFunc(slices.Values(p.nodes), func(a, b *node) int { return cmp.Compare(a.load/a.share, b.load/b.share) })
	return func(slot ring.Slot) (nodes []*node, cost float64) {
		for _, n := range sorted {
			if len(nodes) == takersMax || n.load >= n.share {
				break
			}
			if p.mayCopy(slot, 0, n) {
				nodes = append(nodes, n)
			}
		}
		return nodes, 1 + float64(p.Slots[slot].Bytes)/max(1, meanSlotsPerGain*p.meanBytes)
	}
}

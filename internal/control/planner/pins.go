package planner

import (
	"cmp"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
)

// applyPins gives pinned slots to their nodes. A node that is down keeps its slots until it is out, and gets no others.
func (l *layout) applyPins(changes []api.ChangeID) {
	if len(l.state.Placement.Pins) == 0 {
		return
	}
	table, awaited := current(l.state), pinnedNodes(l.state, changes)
	maps.Copy(awaited, lenders(l.state))
	for _, pin := range l.state.Placement.Pins {
		node, row, was := l.state.Nodes.Get(pin.Node), l.row(l.want, pin.Slot), table.ReplicasOf(pin.Slot)
		if node == nil || l.state.Slots.At(pin.Slot).Recovering() || !node.Schedulable() && !(awaited[node.Index] && was[0] == node.Index) {
			continue
		}
		if l.isSound(pin.Slot, was, node.Index) {
			copy(row, was)
		}
		l.moveTo(row, node.Index)
	}
}

// moveTo makes a node the primary of a row. If it is new there, it takes a vacant place, that of a node in its zone, or the primary's.
func (l *layout) moveTo(row []ring.NodeIndex, to ring.NodeIndex) {
	place := slices.Index(row, to)
	if place < 0 {
		place = slices.Index(row, ring.NoNode)
	}
	if place < 0 {
		place = l.placeFor(row, to)
	}
	row[place] = to
	balance.MakePrimary(row, place)
}

// placeFor returns the first place of a row at which a node leaves it with the most zones.
func (l *layout) placeFor(row []ring.NodeIndex, to ring.NodeIndex) (best int) {
	most := 0
	for place := range row {
		next := slices.Clone(row)
		next[place] = to
		if zones := balance.Zones(next, l.zoneOf); zones > most {
			best, most = place, zones
		}
	}
	return best
}

// pinnedSlots returns the node of each slot that has a pinned key.
func pinnedSlots(state *fsm.State) map[ring.Slot]api.NodeID {
	pinned := make(map[ring.Slot]api.NodeID)
	for _, pin := range state.Placement.Pins {
		pinned[pin.Slot] = pin.Node
	}
	return pinned
}

// setAside returns the nodes that get nothing in a first pass, because they are kept for pinned keys. It returns none if the others are
// too few for the replicas of a slot, or are in too few zones.
func setAside(state *fsm.State) map[ring.NodeIndex]bool {
	kept := state.Placement.KeptNodes()
	if len(kept) == 0 {
		return nil
	}
	aside := make(map[ring.NodeIndex]bool)
	var all, others []ring.NodeIndex
	lends := lenders(state)
	for _, node := range state.Nodes.List() {
		switch {
		case node.Draining || node.Out:
		case !state.HandsOver() && !node.Schedulable() && !lends[node.Index]: // no plan gives it slots
		case kept[node.Registration.ID]:
			all, aside[node.Index] = append(all, node.Index), true
		default:
			all, others = append(all, node.Index), append(others, node.Index)
		}
	}
	zoneOf, replicas := (&layout{state: state}).zoneOf, state.Settings.Replicas
	if len(others) < min(replicas, len(all)) || balance.Zones(others, zoneOf) < min(replicas, balance.Zones(all, zoneOf)) {
		return nil
	}
	return aside
}

// spareKeptNodes makes followers of the nodes that are kept for pinned keys, and could not be set aside. A slot keeps the primary
// that it had, or gets the one with the fewest slots.
func (l *layout) spareKeptNodes() {
	shared := slices.DeleteFunc(slices.Sorted(maps.Keys(l.usable)), l.isKept)
	if len(l.kept) == 0 || len(shared) == 0 || len(setAside(l.state)) > 0 {
		return
	}
	primaries, before := make(map[ring.NodeIndex]int), evenTable(l.state)
	for number := range l.state.Slots.Count() {
		row, was := l.row(l.even, ring.Slot(number)), before.ReplicasOf(ring.Slot(number))
		isSame := slices.Equal(slices.Sorted(slices.Values(row)), slices.Sorted(slices.Values(was)))
		gainsShared := slices.ContainsFunc(row, func(index ring.NodeIndex) bool { return l.isShared(index) && !slices.Contains(was, index) })
		if l.isShared(was[0]) && (isSame || !gainsShared && l.isSound(ring.Slot(number), was, ring.NoNode)) {
			copy(row, was) // the first pass has only given the kept nodes their share
		}
		primaries[row[0]]++
	}
	share := func(index ring.NodeIndex) float64 {
		return float64(primaries[index]) / float64(l.state.Nodes.At(index).Registration.Weight)
	}
	for number := range l.state.Slots.Count() {
		row := l.row(l.even, ring.Slot(number))
		if !l.isKept(row[0]) || l.state.Slots.At(ring.Slot(number)).Recovering() {
			continue
		}
		choices := slices.DeleteFunc(slices.Clone(row), func(index ring.NodeIndex) bool { return !l.isShared(index) })
		if len(choices) == 0 {
			choices = shared
		}
		best := before.Primary(ring.Slot(number))
		if !slices.Contains(choices, best) {
			best = slices.MinFunc(choices, func(a, b ring.NodeIndex) int { return cmp.Compare(share(a), share(b)) })
		}
		primaries[best]++
		l.moveTo(row, best)
	}
}

// isShared reports whether a node may be the primary of any slot.
func (l *layout) isShared(index ring.NodeIndex) bool { return l.usable[index] && !l.isKept(index) }

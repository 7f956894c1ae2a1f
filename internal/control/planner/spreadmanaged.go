package planner

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
)

// assignManaged returns the wanted replicas of a managed cluster whose slots have the given rows of nodes, each of a length that may differ
// from the number of replicas in the settings. Slots in recovery keep theirs. Nodes that are down but not out keep their places and get no
// further ones.
func assignManaged(state *fsm.State, rows []ring.NodeIndex, width int, changes []api.ChangeID, copiesMore bool) []ring.NodeIndex {
	replicas := state.Settings.Replicas
	pinned := pinnedNodes(state, changes)
	available := candidates(state, false)
	all, aside := slices.Clone(available), setAside(state)
	for _, node := range state.Nodes.List() {
		if pinned[node.Index] && !aside[node.Index] {
			all = append(all, ring.Candidate{
				Index: node.Index, ID: node.Registration.ID, Weight: node.Registration.Weight, Zone: node.Registration.Zone, Pinned: true,
			})
		}
	}
	var free []ring.Slot
	want := slices.Repeat([]ring.NodeIndex{ring.NoNode}, state.Slots.Count()*replicas)
	for slot := range state.Slots.Count() {
		copy(want[slot*replicas:(slot+1)*replicas], rows[slot*width:(slot+1)*width])
		if !state.Slots.At(ring.Slot(slot)).Recovering() {
			free = append(free, ring.Slot(slot))
		}
	}
	for _, part := range splitAtGroups(free, state.Settings.Groups) {
		var held, assigned []ring.NodeIndex
		for _, slot := range part {
			held = append(held, rows[int(slot)*width:][:width]...)
		}
		if copiesMore {
			assigned = ring.Rebalance(held, replicas, all).Want
		} else {
			assigned = ring.Resize(held, width, replicas, all).Want
		}
		redistribute(held, width, assigned, replicas, pinned, available)
		for i, slot := range part {
			copy(want[int(slot)*replicas:], assigned[i*replicas:(i+1)*replicas])
		}
	}
	return want
}

// splitAtGroups divides sorted slots into the parts of which each node gets its share: the slots of groups, and the others.
func splitAtGroups(slots []ring.Slot, groups api.Groups) [][]ring.Slot {
	end := slices.IndexFunc(slots, func(slot ring.Slot) bool { return int(slot) >= int(groups) })
	if end <= 0 {
		return [][]ring.Slot{slots}
	}
	return [][]ring.Slot{slots[:end], slots[end:]}
}

// redistribute changes want so that pinned nodes gain no places: available nodes get these instead. held has width nodes per
// slot.
func redistribute(held []ring.NodeIndex, width int, want []ring.NodeIndex, replicas int, pinned map[ring.NodeIndex]bool, available []ring.Candidate) {
	if len(pinned) == 0 {
		return
	}
	r := redistribution{available: available, load: make(map[ring.NodeIndex]int)}
	for _, index := range want {
		r.load[index]++
	}
	for i := range len(want) / replicas {
		row, had := want[i*replicas:(i+1)*replicas], held[i*width:(i+1)*width]
		for place, index := range row {
			if pinned[index] && !slices.Contains(had, index) {
				row[place] = r.pickNode(row, place, nil)
			}
		}
		slices.SortStableFunc(row, func(a, b ring.NodeIndex) int { return vacant(a) - vacant(b) })
	}
}

func vacant(index ring.NodeIndex) int {
	if index == ring.NoNode {
		return 1
	}
	return 0
}

type redistribution struct {
	available []ring.Candidate
	load      map[ring.NodeIndex]int // number of places of each node
}

// pickNode returns the node that gets a place of a row: if possible one in another zone than the rest of the row, then one of
// the holders, which have a copy already, and then the one with the lowest load for its weight. It returns NoNode if the row
// has all available nodes.
func (r *redistribution) pickNode(row []ring.NodeIndex, place int, holders []ring.NodeIndex) ring.NodeIndex {
	var best *ring.Candidate
	zones := r.zones(row, place)
	for i := range r.available {
		node := &r.available[i]
		if !slices.Contains(row, node.Index) && (best == nil || r.better(node, best, zones, holders)) {
			best = node
		}
	}
	if best == nil {
		return ring.NoNode
	}
	r.load[row[place]]--
	r.load[best.Index]++
	return best.Index
}

func (r *redistribution) better(a, b *ring.Candidate, zones []string, holders []ring.NodeIndex) bool {
	if a, b := slices.Contains(zones, a.Zone), slices.Contains(zones, b.Zone); a != b {
		return b
	}
	if a, b := slices.Contains(holders, a.Index), slices.Contains(holders, b.Index); a != b {
		return a
	}
	left, right := (r.load[a.Index]+1)*b.Weight, (r.load[b.Index]+1)*a.Weight
	return left < right || left == right && a.ID < b.ID
}

// zones returns the zones of the other nodes in a row.
func (r *redistribution) zones(row []ring.NodeIndex, place int) (zones []string) {
	for _, node := range r.available {
		if at := slices.Index(row, node.Index); at >= 0 && at != place && node.Zone != "" {
			zones = append(zones, node.Zone)
		}
	}
	return zones
}

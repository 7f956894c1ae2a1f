package ring

import (
	"cmp"
	"slices"
)

// rank is the number of a candidate in the order of ids, from 1. The assigner uses ranks so that its result does not depend
// on the order of the candidates or on their indexes.
type rank int32

const (
	vacant rank = 0  // stands for a replica that has no node yet
	noPath rank = -1 // the predecessor of the first node of a path
)

// placement is the problem of assigning replicas to nodes.
type placement struct {
	nodes    []Candidate // by rank
	allNodes []rank      // without vacant
	zones    []int       // by rank
	zoneMax  []int       // by zone: the maximum number of replicas of one slot
	slots    int
	width    int    // replicas that each slot gets: R, or fewer if there are not enough candidates
	places   int    // R before
	shrinks  bool   // R is lower than before
	before   []rank // the current replicas, places per slot, primary first
	held     []int  // by rank: the number of current replicas
}

func newPlacement(current []NodeIndex, had, replicas int, candidates []Candidate) *placement {
	p := &placement{
		nodes:  make([]Candidate, 1, len(candidates)+1),
		slots:  len(current) / had,
		width:  min(replicas, len(candidates)),
		places: had, shrinks: replicas < had,
		before: make([]rank, len(current)),
		held:   make([]int, len(candidates)+1),
	}
	p.nodes = append(p.nodes, candidates...)
	slices.SortFunc(p.nodes[1:], func(a, b Candidate) int { return cmp.Compare(a.ID, b.ID) })
	ranks := make(map[NodeIndex]rank, len(candidates))
	for i := range candidates {
		node := rank(i + 1)
		ranks[p.nodes[node].Index] = node
		p.allNodes = append(p.allNodes, node)
		p.nodes[node].Pinned = p.nodes[node].Pinned && !p.shrinks
	}
	p.zones, p.zoneMax = zonesOf(p.nodes, p.width)
	for i, index := range current {
		node, known := ranks[index]
		if earlier := p.before[i-i%had : i]; known && !slices.Contains(earlier, node) {
			p.before[i] = node
			p.held[node]++
		}
	}
	return p
}

// zonesOf returns the number of each node's zone, and for each zone the maximum number of replicas of one slot. This is the
// smallest limit with which the zones together can hold width replicas; a zone cannot hold more than it has nodes. For R ≤ 3
// each slot is then spread over as many zones as possible. Zone 0 belongs to vacant.
func zonesOf(nodes []Candidate, width int) (zones, zoneMax []int) {
	numbers := map[string]int{}
	zones, sizes := []int{0}, []int{0}
	for _, node := range nodes[1:] {
		zone, known := numbers[node.Zone]
		if !known || node.Zone == "" {
			zone = len(sizes)
			numbers[node.Zone] = zone
			sizes = append(sizes, 0)
		}
		sizes[zone]++
		zones = append(zones, zone)
	}
	for level := 1; ; level++ {
		zoneMax, room := make([]int, len(sizes)), 0
		for zone, size := range sizes {
			zoneMax[zone] = min(size, level)
			room += zoneMax[zone]
		}
		if room >= width {
			return zones, zoneMax
		}
	}
}

// quotas returns how many replicas each node should have. A slot whose replicas are all pinned is not available to other
// nodes.
func (p *placement) quotas() []quota {
	reach, own := p.slots, make([]int, len(p.nodes))
	for slot := range p.slots {
		if pinned := p.pinned(slot); len(pinned) == p.width {
			reach--
			for _, node := range pinned {
				own[node]++
			}
		}
	}
	demands := make([]demand, len(p.nodes))
	limits := make([]int, len(p.zoneMax))
	for zone, zoneMax := range p.zoneMax {
		limits[zone] = reach * zoneMax
	}
	for _, node := range p.allNodes {
		candidate := p.nodes[node]
		demands[node] = demand{weight: candidate.Weight, upper: reach + own[node], held: p.held[node], group: p.zones[node]}
		limits[p.zones[node]] += own[node]
		if candidate.Pinned {
			demands[node].lower = p.held[node]
		}
	}
	return apportion(p.slots*p.width, demands, limits)
}

// pinned returns the replicas of the slot that must not move.
func (p *placement) pinned(slot int) []rank {
	var pinned []rank
	for _, node := range p.present(slot) {
		if p.nodes[node].Pinned {
			pinned = append(pinned, node)
		}
	}
	return pinned
}

func (p *placement) row(rows []rank, slot int) []rank { return rows[slot*p.width : (slot+1)*p.width] }

// present returns the slot's current replicas.
func (p *placement) present(slot int) []rank { return p.before[slot*p.places : (slot+1)*p.places] }

// sortReplicas sorts the new replicas of each slot: first the current ones, in their current order, then the others.
func (p *placement) sortReplicas(rows []rank) []rank {
	order := slices.Clone(rows)
	for slot := range p.slots {
		present := p.present(slot)
		standing := func(node rank) int {
			if place := slices.Index(present, node); place >= 0 {
				return place
			}
			return p.places + int(node)
		}
		slices.SortFunc(p.row(order, slot), func(a, b rank) int {
			return standing(a) - standing(b)
		})
	}
	return order
}

// candidates implements constraints: each node can hold each slot.
func (p *placement) candidates(int) []rank { return p.allNodes }

// allows implements constraints: the replicas of a slot are on different nodes, and no zone exceeds its maximum.
func (p *placement) allows(row []rank, leaving, entering rank) bool {
	zone, there := p.zones[entering], 0
	for _, node := range row {
		if node == entering {
			return false
		}
		if node != leaving && p.zones[node] == zone {
			there++
		}
	}
	return there < p.zoneMax[zone] || p.zones[leaving] == zone
}

// holds reports whether the node has a current replica of the slot.
func (p *placement) holds(slot int, node rank) bool {
	return node != vacant && slices.Contains(p.present(slot), node)
}

// stayValue implements constraints: it is 1 for a current replica. If replicas are removed, others are worth more than a
// primary's next to them, and a new replica costs more than a change of the primary.
func (p *placement) stayValue(slot int, node rank) int {
	const replica, primary = 4, 5
	switch {
	case !p.holds(slot, node):
		return 0
	case !p.shrinks:
		return 1
	case node == p.present(slot)[0]:
		return primary
	default:
		return replica
	}
}

// fixed implements constraints: a pinned node keeps its replicas.
func (p *placement) fixed(slot int, node rank) bool {
	return p.nodes[node].Pinned && p.holds(slot, node)
}

package ring

import (
	"cmp"
	"maps"
	"slices"
)

// OverloadPercent is by how much a node may exceed its share of the slots after another node has failed.
const OverloadPercent = 10

// loadMax returns the most slots that a node may serve, if it may exceed its share by some percent. It is at least the share, rounded up.
func loadMax(slots, weight, weights, percent int) int {
	weights = max(1, weights)
	return max(slots*weight*(100+percent)/(100*weights), (slots*weight+weights-1)/weights)
}

// OrderFollowers exchanges the two followers of slots, so that the serving nodes stay within [OverloadPercent] of their shares: now, and
// after the failure of any one of them. rows has the form of [Table.Owners]. The first replica of a slot that is among the serving nodes
// serves it. A node with weight 0 gets only slots that no other node can take.
//
// It changes only slots for which isFree is true, and only if a node would otherwise serve too many. It reports whether it has changed any.
func OrderFollowers(rows []NodeIndex, replicas int, serving []Candidate, isFree func(Slot) bool) (hasChanged bool) {
	p := newPlacement(rows, replicas, replicas, serving)
	ordered := slices.Clone(p.before)
	s := newSuccession(p.nodes, ordered, replicas)
	s.order(func(slot int) bool { return isFree(Slot(slot)) }, (*takeover).overloads)
	for i, node := range ordered {
		if node != p.before[i] {
			rows[i], hasChanged = p.nodes[node].Index, true
		}
	}
	return hasChanged
}

// succession says who serves each slot, and who is next.
type succession struct {
	nodes   []Candidate // by rank
	rows    []rank      // a replica that cannot serve is vacant
	width   int
	slotsOf [][]int // by rank: the slots whose first replica it is
	weights int     // of the nodes that have replicas
}

func newSuccession(nodes []Candidate, rows []rank, width int) *succession {
	s := &succession{nodes: nodes, rows: rows, width: width, slotsOf: make([][]int, len(nodes))}
	isCounted := make([]bool, len(nodes))
	for i, node := range rows {
		if i%width == 0 {
			s.slotsOf[node] = append(s.slotsOf[node], i/width)
		}
		if !isCounted[node] {
			isCounted[node] = true
			s.weights += nodes[node].Weight
		}
	}
	return s
}

func (s *succession) row(slot int) []rank { return s.rows[slot*s.width : (slot+1)*s.width] }

// loadMax returns the most slots that a node may serve after the failure of another.
func (s *succession) loadMax(node, failed rank, percent int) int {
	return loadMax(len(s.rows)/s.width, s.nodes[node].Weight, s.weights-s.nodes[failed].Weight, percent)
}

// successor returns the node that serves a slot without the failed node, or vacant.
func (s *succession) successor(slot int, failed rank) rank {
	for _, node := range s.row(slot) {
		if node != vacant && node != failed {
			return node
		}
	}
	return vacant
}

// order evens out the takeovers for which isDue is true: first that of the slots whose primary cannot serve now, then one for each node.
func (s *succession) order(isFree func(slot int) bool, isDue func(*takeover) bool) {
	if s.width < 3 {
		return
	}
	spread := func(failed rank) {
		if t := s.takeover(failed); isDue(t) {
			t.evenOut(isFree)
		}
	}
	spread(vacant)
	for _, slot := range s.slotsOf[vacant] {
		if server := s.successor(slot, vacant); server != vacant {
			s.slotsOf[server] = append(s.slotsOf[server], slot)
		}
	}
	for node := 1; node < len(s.nodes); node++ {
		spread(rank(node))
	}
}

// takeover is the problem of sharing the slots of one failed node. Each slot has two choices, so the best result is an optimal semi-matching
// (Harvey, Ladner, Lovász and Tamir, 2006): one without a path of slots from a node to a less loaded one.
type takeover struct {
	*succession
	failed rank
	gains  map[rank]int // the slots that each node takes over
}

func (s *succession) takeover(failed rank) *takeover {
	t := &takeover{succession: s, failed: failed, gains: make(map[rank]int)}
	for _, slot := range s.slotsOf[failed] {
		t.gains[s.successor(slot, failed)]++
	}
	delete(t.gains, vacant)
	return t
}

func (t *takeover) load(node rank) int { return len(t.slotsOf[node]) + t.gains[node] }

// overloads reports whether a node takes over more slots than it may serve.
func (t *takeover) overloads() bool {
	for node := range t.gains {
		if t.load(node) > t.loadMax(node, t.failed, OverloadPercent) {
			return true
		}
	}
	return false
}

// evenOut makes the highest load for a weight as low as possible, then the second highest, and so on.
func (t *takeover) evenOut(isFree func(slot int) bool) {
	open := slices.DeleteFunc(slices.Clone(t.slotsOf[t.failed]), func(slot int) bool {
		row := t.row(slot)
		return row[0] != t.failed || slices.Contains(row[1:], vacant) || !isFree(slot)
	})
	for hasImproved := true; hasImproved; hasImproved = t.shiftAlongPath(open) {
		for _, slot := range open { // most paths have one step, and need no search
			if row := t.row(slot); t.relieves(row[1], row[2]) {
				t.swap(slot)
			}
		}
	}
}

// relieves reports whether a node, with one more slot, would still have less load for its weight than the other has now.
func (t *takeover) relieves(from, to rank) bool {
	return (t.load(to)+1)*t.nodes[from].Weight < t.load(from)*t.nodes[to].Weight
}

func (t *takeover) swap(slot int) {
	row := t.row(slot)
	row[1], row[2] = row[2], row[1]
	t.gains[row[1]]++
	t.gains[row[2]]--
}

// shiftAlongPath moves one slot's load to a less loaded node, over any number of others. It reports whether there was such a path. It begins
// with the most loaded node, so a node that one search has reached in vain is of no use to the next.
func (t *takeover) shiftAlongPath(open []int) bool {
	taken := make(map[rank][]int)
	for _, slot := range open {
		taken[t.row(slot)[1]] = append(taken[t.row(slot)[1]], slot)
	}
	isSeen := make(map[rank]bool)
	var shift func(first, node rank) bool
	shift = func(first, node rank) bool {
		if isSeen[node] {
			return false
		}
		isSeen[node] = true
		for _, slot := range taken[node] {
			if next := t.row(slot)[2]; t.relieves(first, next) || shift(first, next) {
				t.swap(slot)
				return true
			}
		}
		return false
	}
	busiestFirst := slices.SortedFunc(maps.Keys(taken), func(a, b rank) int {
		return cmp.Or(cmp.Compare(t.load(b)*t.nodes[a].Weight, t.load(a)*t.nodes[b].Weight), cmp.Compare(a, b))
	})
	return slices.ContainsFunc(busiestFirst, func(node rank) bool { return shift(node, node) })
}

package caches

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// rivalsMax is with how many nodes ChooseAny compares the one whose turn it is, so that its time does not grow with the fleet.
const rivalsMax = 8

// ChooseAny returns the node for a request of a stateless service, or nil if every node has failed. The caller counts the turns.
//
// The nodes take turns by their weights. A node loses its turn to one that has fewer requests in progress for its weight.
func (t *Tier) ChooseAny(turn uint64, failed []api.NodeID, now time.Time) *Node {
	isFree := func(node *Node) bool { return !node.Hangs() && !slices.Contains(failed, node.ID) }
	var best *Node
	if turns := t.turns(); len(turns) > 0 && isFree(turns[turn%uint64(len(turns))]) {
		best = turns[turn%uint64(len(turns))]
	}
	if best != nil && best.load.waiting.Load() == 0 {
		return best
	}
	first := rand.IntN(max(1, len(t.serving)))
	for i := range min(rivalsMax, len(t.serving)) {
		rival := t.serving[(first+i)%len(t.serving)]
		if isFree(rival) && (best == nil || rival.hasLessWorkThan(best)) {
			best = rival
		}
	}
	if best != nil {
		return best
	}
	return t.Choose(api.Slot(turn%uint64(len(t.orders))), 1, failed, now) // it also tries a node that hangs, or that drains and still has slots
}

func (n *Node) hasLessWorkThan(other *Node) bool {
	return n.load.waiting.Load()*int64(other.Slots) < other.load.waiting.Load()*int64(n.Slots)
}

// spreadTurns gives each node that serves a turn for each of its slots, at even distances.
func (t *Tier) spreadTurns() []*Node {
	type turn struct {
		node *Node
		at   float64
	}
	var turns []turn
	for _, node := range t.serving {
		for i := range node.Slots {
			turns = append(turns, turn{node, (float64(i) + 0.5) / float64(node.Slots)})
		}
	}
	slices.SortStableFunc(turns, func(a, b turn) int { return cmp.Compare(a.at, b.at) })
	nodes := make([]*Node, len(turns))
	for i, turn := range turns {
		nodes[i] = turn.node
	}
	return nodes
}

package ring

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// Candidate is a node that can hold replicas.
type Candidate struct {
	Index  NodeIndex
	ID     api.NodeID
	Weight int    // share of the ring relative to other candidates, 1 to 1000
	Zone   string // failure domain; a node without one has its own
	Pinned bool   // the node keeps all replicas that it holds
}

// Assignment is the result of [Assign].
type Assignment struct {
	Want    []NodeIndex // the nodes that should hold each slot: R per slot, primary first, then NoNode if there are fewer
	Moved   int         // number of replicas in Want that their node does not hold yet
	Minimum int         // the fewest replicas that have to move for each node to have its share
}

// Assign decides which candidates should hold the replicas of each slot. current has the replicas now, in the form of
// [Table.Owners], with replicas entries per slot; nodes that are not candidates are ignored. The result does not depend on
// the order of the candidates.
//
// These rules apply, the first one first:
//
//  1. The replicas of a slot are on different nodes, and in as many different zones as possible.
//  2. The number of replicas on each node is proportional to its weight, rounded up or down, as far as rule 1 permits.
//  3. As few replicas as possible move.
//  4. Each node is the primary of a share of the slots that is proportional to its weight, as far as its replicas permit, and as few
//     primaries as possible change.
//  5. The first follower of a slot takes over if the primary fails. No failure should give a node more than [OverloadPercent] above its
//     share. A slot that keeps its replicas and its primary also keeps their order; [OrderFollowers] changes that.
//
// Pinned nodes keep what they hold, even if it is more than their share; the other nodes share the rest. With fewer than R
// candidates, each slot is on all of them.
//
// Moved is greater than Minimum only if rule 1 makes further moves necessary.
func Assign(current []NodeIndex, replicas int, candidates []Candidate) Assignment {
	return Resize(current, replicas, replicas, candidates)
}

// Resize is [Assign] for slots that have had another number of replicas so far: current has that many entries per slot. If the
// number decreases, each slot keeps some of its replicas, if possible its primary, and no node is pinned.
func Resize(current []NodeIndex, had, replicas int, candidates []Candidate) Assignment {
	return assign(current, had, replicas, candidates, false)
}

// Rebalance is [Assign] with rule 5 before rule 3: it moves further followers if a failure would otherwise overload a node.
func Rebalance(current []NodeIndex, replicas int, candidates []Candidate) Assignment {
	return assign(current, replicas, replicas, candidates, true)
}

func assign(current []NodeIndex, had, replicas int, candidates []Candidate, mayCopy bool) Assignment {
	result := Assignment{Want: slices.Repeat([]NodeIndex{NoNode}, len(current)/had*replicas)}
	if len(candidates) == 0 {
		return result
	}
	placing := newPlacement(current, had, replicas, candidates)
	for _, node := range placing.allNodes {
		placing.nodes[node].Weight = max(1, placing.nodes[node].Weight)
	}
	quotas := placing.quotas()
	moving := newMinCostFlow(placing, placing.start(quotas), placing.width, quotas)
	moving.solve()

	for i, node := range placing.spreadFailovers(moving.rows, moving.load, mayCopy) {
		slot, place := i/placing.width, i%placing.width
		result.Want[slot*replicas+place] = placing.nodes[node].Index
		if !placing.holds(slot, node) {
			result.Moved++
		}
	}
	result.Minimum = leastMoves(quotas, placing.held, moving.load)
	return result
}

// leastMoves returns the number of replicas that nodes have to gain to reach their targets. If pinned nodes make the
// targets impossible, it is the number that they do gain.
func leastMoves(quotas []quota, held, load []int) int {
	wanted, gained := 0, 0
	for node, quota := range quotas {
		wanted += max(0, quota.target-held[node])
		gained += max(0, load[node]-held[node])
	}
	return min(wanted, gained)
}

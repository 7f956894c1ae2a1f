package planner

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// ringState is a state with its settled ring.
type ringState struct {
	state *fsm.State
	table *ring.Table
}

// held returns how many slots each node is the primary of, slots in recovery included.
func (r ringState) held() map[ring.NodeIndex]int {
	if !r.state.HandsOver() {
		return r.state.Slots.Held()
	}
	held := make(map[ring.NodeIndex]int)
	for slot := range r.table.Epochs {
		held[r.table.Primary(ring.Slot(slot))]++
	}
	return held
}

// planNodes returns the effect of a plan on each node.
func planNodes(before, after ringState, command ringstate.ApplyPlan, diff api.RingDiff) []api.PlanNode {
	leaves := make(map[api.NodeID]int)
	for _, slot := range diff.Slots {
		if was := primary(slot.Before); was != "" && was != primary(slot.After) {
			leaves[was]++
		}
	}
	nodes := make(map[api.NodeID]api.PlanNode)
	held := before.held()
	for _, node := range before.state.Nodes.List() {
		is := node.Registration
		nodes[is.ID] = api.PlanNode{ID: is.ID, Weight: is.Weight, Zone: is.Zone, Before: held[node.Index], Leaves: leaves[is.ID]}
	}
	held = after.held()
	for _, node := range after.state.Nodes.List() {
		is := node.Registration
		listed := nodes[is.ID]
		listed.ID, listed.Weight, listed.Zone, listed.After = is.ID, is.Weight, is.Zone, held[node.Index]
		nodes[is.ID] = listed
	}
	fates := nodeOutcomes(command.Edits)
	list := make([]api.PlanNode, 0, len(nodes))
	for _, node := range nodes {
		node.Fate = fates[node.ID]
		list = append(list, node)
	}
	slices.SortFunc(list, func(a, b api.PlanNode) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

func nodeOutcomes(edits ringstate.Edits) map[api.NodeID]string {
	fates := make(map[api.NodeID]string)
	for _, added := range edits.Add {
		fates[added.ID] = "add"
	}
	for _, list := range []struct {
		fate string
		ids  []api.NodeID
	}{{"undrain", edits.Undrain}, {"remove", edits.Remove}, {"drain", edits.Drain}} {
		for _, id := range list.ids {
			fates[id] = list.fate
		}
	}
	return fates
}

func primary(owner api.SlotOwner) api.NodeID {
	if len(owner.Replicas) == 0 {
		return ""
	}
	return owner.Replicas[0]
}

// countCopies returns how many replicas the nodes get and lose.
func countCopies(diff api.RingDiff) (copied, deleted int) {
	for _, slot := range diff.Slots {
		copied += CountNew(slot)
		deleted += countMissing(slot.Before.Replicas, slot.After.Replicas)
	}
	return copied, deleted
}

// CountNew returns how many replicas of a slot are on other nodes than before.
func CountNew(slot api.SlotDiff) int { return countMissing(slot.After.Replicas, slot.Before.Replicas) }

// countMissing returns how many of the nodes are not among the others.
func countMissing(nodes, others []api.NodeID) (count int) {
	for _, node := range nodes {
		if !slices.Contains(others, node) {
			count++
		}
	}
	return count
}

// digest identifies a plan by its cause and the replicas before and after.
func digest(cause string, diff api.RingDiff) string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%s\n", cause)
	for _, slot := range diff.Slots {
		fmt.Fprintf(sum, "%d %v %v\n", slot.Slot, slot.Before.Replicas, slot.After.Replicas)
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// place is the range of remainders of hash mod N that belong to one node: one for each unit of its weight.
type place struct{ first, count int }

// weights returns the weights of the nodes that hold slots of a table, ordered by ID.
func weights(state *fsm.State, table *ring.Table) []weighted {
	holds := make(map[ring.NodeIndex]bool)
	for slot := range table.Epochs {
		holds[table.Primary(ring.Slot(slot))] = true
	}
	var list []weighted
	for _, node := range state.Nodes.List() {
		if holds[node.Index] {
			list = append(list, weighted{node.Registration.ID, node.Registration.Weight})
		}
	}
	return list
}

type weighted struct {
	id     api.NodeID
	weight int
}

// moduloShare returns the share of all keys that would change nodes if nodes were chosen by hash mod N, for comparison. N is
// the length of the list of nodes, ordered by ID, in which each node appears once for each unit of its weight; weights are
// first divided by their greatest common divisor. It returns nil if there are no nodes before or after.
//
// The share is exact for an evenly distributed hash. With M entries afterwards and g = gcd(N, M), a hash has one of N·M/g
// pairs of remainders (i, j), those with i ≡ j mod g. All of them are equally likely (Chinese remainder theorem). A key stays
// if both remainders belong to the same node.
func moduloShare(before, after []weighted) *float64 {
	unit := 0
	for _, node := range slices.Concat(before, after) {
		unit = gcd(unit, node.weight)
	}
	was, total := places(before, unit)
	is, newTotal := places(after, unit)
	if total == 0 || newTotal == 0 {
		return nil
	}
	common := gcd(total, newTotal)
	stay := 0
	for id, old := range was {
		stay += congruent(old, is[id], common)
	}
	share := 1 - float64(stay)/(float64(total)/float64(common)*float64(newTotal))
	return &share
}

func places(nodes []weighted, unit int) (byID map[api.NodeID]place, total int) {
	byID = make(map[api.NodeID]place, len(nodes))
	for _, node := range nodes {
		byID[node.id] = place{first: total, count: node.weight / unit}
		total += node.weight / unit
	}
	return byID, total
}

// congruent returns the number of pairs, one number of each range, that are congruent.
func congruent(a, b place, modulus int) (pairs int) {
	for i := range a.count {
		// the first number of b that is congruent to a.first + i, and every modulus-th after it
		offset := ((a.first+i-b.first)%modulus + modulus) % modulus
		if offset < b.count {
			pairs += (b.count - offset + modulus - 1) / modulus
		}
	}
	return pairs
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

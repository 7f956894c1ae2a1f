package planner

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
)

// CheckRemoval refuses to remove nodes unless every slot that they may hold is known to have another copy. That is one on a node which is up,
// which isHeard, and which has reported its slots since a restore. The state machine only knows which copies may exist.
func CheckRemoval(state *fsm.State, ids []api.NodeID, isHeard func(api.NodeID) bool) *api.Problem {
	if !state.HandsOver() || len(ids) == 0 {
		return nil
	}
	isProof := make(map[api.Replica]bool)
	for _, node := range state.Nodes.List() {
		id := node.Registration.ID
		isProof[api.Replica{Node: id, Store: node.Registration.StoreID}] =
			node.Status != api.NodeDown && !node.Awaited && !slices.Contains(ids, id) && isHeard(id)
	}
	unproven, holder, other := 0, api.NodeID(""), api.NodeID("")
	for number := range state.Slots.Count() {
		copies := state.Ring().Copies(ring.Slot(number))
		removed := slices.IndexFunc(copies, func(r api.Replica) bool { return slices.Contains(ids, r.Node) })
		if removed < 0 || slices.ContainsFunc(copies, func(r api.Replica) bool { return isProof[r] }) {
			continue
		}
		if len(copies) == 1 {
			return nil // the state machine refuses that, and says so
		}
		unproven++
		holder, other = copies[removed].Node, copies[(removed+1)%len(copies)].Node
	}
	if unproven == 0 {
		return nil
	}
	return api.NewProblem(api.CodeLastCopy, "node %s may have the last copy of %d slots: nothing proves that a node such as %s still has one", holder, unproven, other).
		WithNext("bring %s back first; or remove %s with --force (force=lossy), which may lose that state", other, holder)
}

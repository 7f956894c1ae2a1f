package planner

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// lenders returns the nodes that cannot serve now, and keep their share all the same, because they lend their slots.
func lenders(state *fsm.State) map[ring.NodeIndex]bool {
	if !state.Lends() {
		return nil
	}
	found := make(map[ring.NodeIndex]bool)
	lent := state.Slots.Lent()
	for _, node := range state.Nodes.List() {
		if keepsLentSlots(state, node, lent) && !node.Schedulable() {
			found[node.Index] = true
		}
	}
	return found
}

func keepsLentSlots(state *fsm.State, node *ringstate.Node, lent map[api.NodeID]int) bool {
	return node != nil && lent[node.Registration.ID] > 0 && !node.Out && state.Ring().CanLend(node)
}

// needsSpreading reports whether the changes of a plan call for new shares. Those that only lend slots or return them do not, and
// neither does a zone without replicas: a first pass might move other slots.
func needsSpreading(state *fsm.State, changes []api.ChangeID) bool {
	if state.HandsOver() || len(changes) == 0 {
		return true
	}
	lent := state.Slots.Lent()
	changesShares := func(step history.Step) bool {
		node := state.Nodes.Get(step.Node)
		switch step.Kind {
		case "zone":
			return false
		case "expire", "leave", "drain":
			return node == nil || !state.Ring().CanLend(node)
		case "return", "undrain", "replace":
			return !keepsLentSlots(state, node, lent)
		default:
			return true
		}
	}
	return slices.ContainsFunc(changes, func(id api.ChangeID) bool {
		change, problem := state.History().Change(id)
		return problem != nil || slices.ContainsFunc(change.Steps(), changesShares)
	})
}

// editsNeedSpreading is needsSpreading for an operator's plan.
func editsNeedSpreading(edited *fsm.State, done ringstate.Edits, changes []api.ChangeID) bool {
	lent := edited.Slots.Lent()
	isLasting := func(id api.NodeID) bool { return !edited.Ring().CanLend(edited.Nodes.Get(id)) }
	lacksShare := func(id api.NodeID) bool { return !keepsLentSlots(edited, edited.Nodes.Get(id), lent) }
	changesShares := len(done.Add)+len(done.Remove)+len(done.Pin)+len(done.Unpin) > 0 || slices.ContainsFunc(done.Patch, setsWeight) ||
		slices.ContainsFunc(done.Drain, isLasting) || slices.ContainsFunc(done.Undrain, lacksShare)
	return edited.HandsOver() || done.Empty() || changesShares || len(changes) > 0 && needsSpreading(edited, changes)
}

func setsWeight(patch ringstate.Patch) bool { return patch.Patch.Weight != nil }

// preferStandIns exchanges the new nodes of slots that have lost their own, so that as many as possible stay with the node that serves them
// now. No node gets another number of slots. was and want have one node for each slot.
func preferStandIns(state *fsm.State, was, want []ring.NodeIndex) {
	var open []int
	gains := make(map[ring.NodeIndex]int)
	for slot := range want {
		if want[slot] != was[slot] && len(state.Slots.At(ring.Slot(slot)).Lenders) > 0 {
			open = append(open, slot)
			gains[want[slot]]++
		}
	}
	var takers []ring.NodeIndex
	for _, slot := range open {
		takers = append(takers, want[slot])
	}
	open = slices.DeleteFunc(open, func(slot int) bool {
		standIn := state.Slots.At(ring.Slot(slot)).Primary
		if gains[standIn] == 0 {
			return false
		}
		want[slot] = standIn
		gains[standIn]--
		return true
	})
	for _, taker := range takers {
		if gains[taker] > 0 {
			gains[taker]--
			want[open[0]], open = taker, open[1:]
		}
	}
}

package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// trackHistory completes a slot that gets a new epoch by what a comparison needs to know of the earlier ones.
func (e *slotEditor) trackHistory(was, next Slot) Slot {
	if !e.state.info.ChecksDisks() || next.Epoch == was.Epoch {
		return next
	}
	next.Reports, next.Former = nil, nil
	switch {
	case next.Undecided() != "" || was.Epoch == 0:
	case next.Recovering():
		next.Former = e.formerAfterRestore(was, next)
	case next.Kind == KindReport:
		next.Former, next.GivenUp = e.formerAfterRestore(was, next), next.Epoch
	case next.Kind == SlotKind(ownership.Force) || next.Kind == KindAssign || next.Kind == KindVacate:
		next.GivenUp = next.Epoch
	case e.state.info.Level >= clusterinfo.DiskFaultsLevel:
		next.Former = e.former(was, next)
	case len(next.ISR) < e.state.info.Settings.Replicas || e.state.info.Level >= clusterinfo.RecoveryLevel && len(next.ISR) == 1 && next.Proposer == "":
		for _, index := range e.state.Nodes.pastHolders(was) { // earlier levels remember less
			if _, holds := next.holds(index); !holds {
				next.Former = append(next.Former, e.state.Nodes.byIndex[index].Registration.ID)
			}
		}
	}
	return next
}

// former returns the former replicas of a slot in its next epoch.
func (e *slotEditor) former(was, next Slot) []api.NodeID {
	ids := func(slot Slot) (nodes []api.NodeID) {
		for _, replica := range e.state.Nodes.claimOf(slot) {
			nodes = append(nodes, replica.Node)
		}
		return nodes
	}
	var nodes []api.NodeID
	for _, id := range ownership.Former(ids(was), was.Former, ids(next), e.state.info.Settings.Replicas) {
		if e.state.Nodes.Get(id) != nil && len(nodes) < isrMax {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// formerAfterRestore is former during the recovery from a restore of the control plane, in which earlier levels remember no replica.
func (e *slotEditor) formerAfterRestore(was, next Slot) []api.NodeID {
	if e.state.info.Level < clusterinfo.DiskFaultsLevel {
		return nil
	}
	return e.former(was, next)
}

// pastHolders returns the nodes that are in sync, then the former ones.
func (n *Nodes) pastHolders(slot Slot) (nodes []ring.NodeIndex) {
	for _, replica := range slot.ISR {
		nodes = append(nodes, replica.Node)
	}
	for _, id := range slot.Former {
		if node := n.Get(id); node != nil && len(nodes) < isrMax {
			nodes = append(nodes, node.Index)
		}
	}
	return nodes
}

// mayHaveState returns the nodes that have a slot, had it, or are getting it. A node that is down with its store in memory has
// nothing.
func (v View) mayHaveState(number ring.Slot) []ring.NodeIndex {
	return slices.DeleteFunc(append(v.Nodes.pastHolders(v.Slots.At(number)), v.Slots.Wanted(number)...), func(index ring.NodeIndex) bool {
		return v.Nodes.byIndex[index].Status == api.NodeDown && v.Nodes.byIndex[index].Registration.Volatile
	})
}

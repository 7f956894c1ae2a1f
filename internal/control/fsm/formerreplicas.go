package fsm

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// trackHistory completes a slot that gets a new epoch by what a comparison needs to know of the earlier ones.
func (s *State) trackHistory(was, next Slot) Slot {
	if !s.ChecksDisks() || next.Epoch == was.Epoch {
		return next
	}
	next.Reports, next.Former = nil, nil
	switch {
	case next.Undecided() != "" || was.Epoch == 0:
	case next.Recovering():
		next.Former = s.formerAfterRestore(was, next)
	case next.Kind == KindReport:
		next.Former, next.GivenUp = s.formerAfterRestore(was, next), next.Epoch
	case next.Kind == SlotKind(ownership.Force) || next.Kind == KindAssign || next.Kind == KindVacate:
		next.GivenUp = next.Epoch
	case s.Level >= api.DiskFaultsLevel:
		next.Former = s.former(was, next)
	case len(next.ISR) < s.Settings.Replicas || s.Level >= api.RecoveryLevel && len(next.ISR) == 1 && next.Proposer == "":
		for _, index := range s.nodes.pastHolders(was) { // earlier levels remember less
			if _, holds := next.holds(index); !holds {
				next.Former = append(next.Former, s.nodes.byIndex[index].Registration.ID)
			}
		}
	}
	return next
}

// former returns the former replicas of a slot in its next epoch.
func (s *State) former(was, next Slot) []api.NodeID {
	ids := func(slot Slot) (nodes []api.NodeID) {
		for _, replica := range s.nodes.claimOf(slot) {
			nodes = append(nodes, replica.Node)
		}
		return nodes
	}
	var nodes []api.NodeID
	for _, id := range ownership.Former(ids(was), was.Former, ids(next), s.Settings.Replicas) {
		if s.Node(id) != nil && len(nodes) < isrMax {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// formerAfterRestore is former during the recovery from a restore of the control plane, in which earlier levels remember no replica.
func (s *State) formerAfterRestore(was, next Slot) []api.NodeID {
	if s.Level < api.DiskFaultsLevel {
		return nil
	}
	return s.former(was, next)
}

// pastHolders returns the nodes that are in sync, then the former ones.
func (n *nodeTable) pastHolders(slot Slot) (nodes []ring.NodeIndex) {
	for _, replica := range slot.ISR {
		nodes = append(nodes, replica.Node)
	}
	for _, id := range slot.Former {
		if node := n.get(id); node != nil && len(nodes) < isrMax {
			nodes = append(nodes, node.Index)
		}
	}
	return nodes
}

// mayHaveState returns the nodes that have a slot, had it, or are getting it. A node that is down with its store in memory has
// nothing.
func (s *State) mayHaveState(number ring.Slot) []ring.NodeIndex {
	return slices.DeleteFunc(append(s.nodes.pastHolders(s.slots.at(number)), s.Wanted(number)...), func(index ring.NodeIndex) bool {
		return s.nodes.byIndex[index].Status == api.NodeDown && s.nodes.byIndex[index].Registration.Volatile
	})
}

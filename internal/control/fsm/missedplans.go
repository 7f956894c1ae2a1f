package fsm

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// spreadingKinds are the kinds of changes that aim at even shares. A node that is down neither gives nor gets slots in their plans.
var spreadingKinds = []string{"register", "return", "undrain", "replace", "weight", "zone", "rebalance"}

// noteMissedPlan records which nodes are down while changes are planned. Only their returns need another plan: one at each return
// would undo what an operator has cancelled or rolled back.
func (t *txn) noteMissedPlan(planned []api.ChangeID) {
	switch {
	case t.state.Level < SteadyLevel:
	case t.state.hasKind(planned, "rollback"):
		t.forgetMissedPlans()
	case t.state.hasKind(planned, spreadingKinds...):
		t.setMissedPlans(func(node *Node) bool { return node.Status == api.NodeDown })
	}
}

// forgetMissedPlans is for an operator who has chosen the present shares.
func (t *txn) forgetMissedPlans() { t.setMissedPlans(func(*Node) bool { return false }) }

func (t *txn) setMissedPlans(hasMissed func(*Node) bool) {
	for _, known := range t.state.Nodes() {
		if known.MissedPlan != hasMissed(known) {
			node := *known
			node.MissedPlan = hasMissed(known)
			t.setNode(node.Index, &node)
		}
	}
}

func (s *State) hasKind(ids []api.ChangeID, kinds ...string) bool {
	return slices.ContainsFunc(ids, func(id api.ChangeID) bool {
		change, problem := s.Change(id)
		return problem == nil && slices.Contains(kinds, change.Kind)
	})
}

// needsPlan reports whether the ring must be planned again when a node of a managed cluster returns.
func (n *Node) needsPlan() bool { return n.Out || n.Draining || n.MissedPlan }

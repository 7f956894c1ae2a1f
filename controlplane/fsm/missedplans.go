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
	if t.state.Level < SteadyLevel || !slices.ContainsFunc(planned, t.state.spreadsSlots) {
		return
	}
	for _, known := range t.state.Nodes() {
		if isDown := known.Status == api.NodeDown; known.MissedPlan != isDown {
			node := *known
			node.MissedPlan = isDown
			t.setNode(node.Index, &node)
		}
	}
}

func (s *State) spreadsSlots(id api.ChangeID) bool {
	change, problem := s.Change(id)
	return problem == nil && slices.Contains(spreadingKinds, change.Kind)
}

// needsPlan reports whether the ring must be planned again when a node of a managed cluster returns.
func (n *Node) needsPlan() bool { return n.Out || n.Draining || n.MissedPlan }

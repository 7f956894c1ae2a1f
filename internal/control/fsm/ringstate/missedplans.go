package ringstate

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// spreadingKinds are the kinds of changes that aim at even shares. A node that is down neither gives nor gets slots in their plans.
var spreadingKinds = []string{"register", "return", "undrain", "replace", "weight", "zone", "rebalance"}

// noteMissedPlan records which nodes are down while changes are planned. Only their returns need another plan: one at each return
// would undo what an operator has cancelled or rolled back.
func (e *nodeEditor) noteMissedPlan(planned []api.ChangeID) {
	switch {
	case e.state.info.Level < clusterinfo.SteadyLevel:
	case e.state.history.HasKind(planned, "rollback"):
		e.forgetMissedPlans()
	case e.state.history.HasKind(planned, spreadingKinds...):
		e.setMissedPlans(func(node *Node) bool { return node.Status == api.NodeDown })
	}
}

// noteSuspects is noteMissedPlan for mode none, in which every plan passes over suspect nodes. Nodes with on_down "wait" have no share
// that a plan would restore.
func (e *nodeEditor) noteSuspects(planned []api.ChangeID) {
	if e.state.info.Level >= api.ReadingLevel {
		isRollback := e.state.history.HasKind(planned, "rollback")
		e.setMissedPlans(func(node *Node) bool {
			return !isRollback && node.mayStandIn() && node.Status == api.NodeSuspect
		})
	}
}

// forgetMissedPlans is for an operator who has chosen the present shares.
func (e *nodeEditor) forgetMissedPlans() { e.setMissedPlans(func(*Node) bool { return false }) }

func (e *nodeEditor) setMissedPlans(hasMissed func(*Node) bool) {
	for _, known := range e.state.Nodes.List() {
		if known.MissedPlan != hasMissed(known) {
			node := *known
			node.MissedPlan = hasMissed(known)
			e.set(node.Index, &node)
		}
	}
}

// needsPlan reports whether the ring must be planned again when a node of a managed cluster returns.
func (n *Node) needsPlan() bool { return n.Out || n.Draining || n.MissedPlan }

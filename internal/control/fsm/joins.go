package fsm

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
)

// joinKinds are the kinds of changes whose node only gets slots.
var joinKinds = []string{"register", "return", "undrain", "replace"}

// IsJoin reports whether the change only gives slots to its node.
func (c *Change) IsJoin() bool { return slices.Contains(joinKinds, c.Kind) }

func (s *State) isJoining(node api.NodeID) bool {
	return slices.ContainsFunc(s.Pending(), func(change *Change) bool { return change.Node == node && change.IsJoin() })
}

// addJoin records a join of a node that is registered already. From api.CacheLevel on, a node has at most one pending join, however often
// it comes and goes: its registration, or else the newest one.
func (t *txn) addJoin(kind string, node api.NodeID, needsPlan bool) *Change {
	hadJoin, registration := t.supersedeJoins(node)
	if registration != nil {
		change := t.addChange(kind, node, api.ChangeDone)
		change.Detail = fmt.Sprintf("it gets its slots with change %d", registration.ID)
		return change
	}
	if needsPlan || hadJoin {
		return t.addChange(kind, node, api.ChangePending)
	}
	return t.addChange(kind, node, api.ChangeDone)
}

// supersedeJoins ends the pending joins of a node, and reports whether there were any. It leaves a registration pending, and returns it.
func (t *txn) supersedeJoins(node api.NodeID) (hadJoin bool, registration *Change) {
	if t.state.Level < api.CacheLevel {
		return false, nil
	}
	var ended []api.ChangeID
	for _, change := range t.state.Pending() {
		switch {
		case change.Node != node || !change.IsJoin():
		case change.Kind == "register":
			registration = change
		default:
			t.supersede(change)
			ended = append(ended, change.ID)
		}
	}
	t.state.changes.pending = without(t.state.changes.pending, ended)
	return len(ended) > 0, registration
}

package history

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
)

// joinKinds are the kinds of changes whose node only gets slots.
var joinKinds = []string{"register", "return", "undrain", "replace"}

// IsJoin reports whether the change only gives slots to its node. A sync is a join while it waits to give slots to a node.
func (c *Change) IsJoin() bool { return slices.ContainsFunc(c.Steps(), Step.isJoin) }

func (s Step) isJoin() bool { return slices.Contains(joinKinds, s.Kind) }

// Joiners returns the nodes to which a join gives slots.
func (c *Change) Joiners() (nodes []api.NodeID) {
	for _, step := range c.Steps() {
		if step.isJoin() {
			nodes = append(nodes, step.Node)
		}
	}
	return nodes
}

// IsJoining reports whether a join of the node is pending.
func (v View) IsJoining(node api.NodeID) bool {
	isOwnJoin := func(step Step) bool { return step.Node == node && step.isJoin() }
	return slices.ContainsFunc(v.Pending(), func(change *Change) bool { return slices.ContainsFunc(change.Steps(), isOwnJoin) })
}

// Joining returns the nodes whose joins are pending.
func (v View) Joining() map[api.NodeID]bool {
	joining := make(map[api.NodeID]bool)
	for _, change := range v.Pending() {
		for _, node := range change.Joiners() {
			joining[node] = true
		}
	}
	return joining
}

// AddJoin records a join of a node that is registered already. From api.CacheLevel on, a node has at most one pending join, however often
// it comes and goes: its registration, or else the newest one.
func (r *Recorder) AddJoin(kind string, node api.NodeID, needsPlan bool) *Change {
	hadJoin, registration := r.SupersedeJoins(node)
	if registration != nil {
		change := r.Add(kind, node, api.ChangeDone)
		change.Detail = fmt.Sprintf("it gets its slots with change %d", registration.ID)
		return change
	}
	if needsPlan || hadJoin {
		return r.Add(kind, node, api.ChangePending)
	}
	return r.Add(kind, node, api.ChangeDone)
}

// SupersedeJoins ends the pending joins of a node, and reports whether there were any. It leaves a registration pending, and returns it.
func (r *Recorder) SupersedeJoins(node api.NodeID) (hadJoin bool, registration *Change) {
	if r.info.Level < api.CacheLevel {
		return false, nil
	}
	var ended []api.ChangeID
	for _, change := range r.state.Pending() {
		switch {
		case change.Node != node || !change.IsJoin():
		case change.Kind == "register":
			registration = change
		default:
			r.Supersede(change)
			ended = append(ended, change.ID)
		}
	}
	r.EndPending(ended)
	return len(ended) > 0, registration
}

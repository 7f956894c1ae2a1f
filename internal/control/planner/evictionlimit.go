package planner

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// IsEviction reports whether a change takes the slots and their state from a failed node. The eviction governor limits such changes.
// It does not limit lending, nor its end, when other nodes have long served the slots.
func IsEviction(state *fsm.State, change *history.Change) bool {
	if node := state.Nodes.Get(change.Node); state.Lends() && (node == nil || state.Ring().CanLend(node)) {
		return false
	}
	return change.Kind == "expire" || change.Kind == "out"
}

// evictionBudget returns how many more failed nodes may lose their slots now. It counts the nodes that are down and lost
// their slots within the window. The history says when that was, unless it has forgotten the change.
func evictionBudget(state *fsm.State, policy Policy, now time.Time) int {
	nodes := state.Nodes.List()
	allowed := max(1, int(policy.EvictShare*float64(len(nodes))))
	lastDown := lastDownChange(state)
	for _, node := range nodes {
		replaced := node.Status == api.NodeDown && replaceable(state, node) && !node.Held
		if replaced && now.Sub(replacedAt(node, lastDown[node.Registration.ID])) < policy.EvictWindow {
			allowed--
		}
	}
	return allowed
}

// replacedAt returns when a node that is down lost its slots, the zero time if it did not. That can be long after it went
// down, because of a maintenance. lastDown is the change that marked the node as down, nil if the history has forgotten it;
// then the node is assumed to have lost its slots when it went down.
func replacedAt(node *ringstate.Node, lastDown *history.Change) time.Time {
	switch {
	case lastDown == nil:
		return time.UnixMilli(node.Since)
	case lastDown.Kind == "out" && lastDown.Planned():
		return time.UnixMilli(lastDown.Time) // it finishes only when the last slot has moved
	case lastDown.Kind == "leave" || lastDown.Status != api.ChangeDone:
		return time.Time{}
	default:
		return time.UnixMilli(lastDown.Finished)
	}
}

// lastDownChange returns the last change that marked each node as down.
func lastDownChange(state *fsm.State) map[api.NodeID]*history.Change {
	last := make(map[api.NodeID]*history.Change)
	changes, _ := state.History().Changes(0, maxInt)
	for _, change := range changes { // newest first
		if change.IsExpiry() && last[change.Node] == nil {
			last[change.Node] = change
		}
	}
	return last
}

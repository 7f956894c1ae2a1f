package planner

import (
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// A drain for a restart is an ordinary drain that the leader ends. Only its actor in the history tells it from an operator's. So it needs no
// new field in the state, and works during an upgrade, when every node restarts and the cluster still has its former level.

const restartActorPrefix = "restart by "

// RestartActor returns the actor of a drain that someone requests for a restart.
func RestartActor(requester string) string { return restartActorPrefix + requester }

// DrainsForRestart reports whether a node is draining for a restart, and no operator has drained it since.
func DrainsForRestart(state *fsm.State, id api.NodeID) bool {
	if node := state.Nodes.Get(id); node == nil || !node.Draining || state.Settings.State != api.StateHooks {
		return false
	}
	last, _ := state.Past().Changes(api.ChangeFilter{Kinds: []string{"drain", "evict", "undrain"}, Node: id}, 0, 1)
	return len(last) > 0 && last[0].Status != api.ChangeCancelled && strings.HasPrefix(last[0].Actor, restartActorPrefix)
}

// AwaitsOtherRestart reports whether no node can take the slots of a node until another one has restarted.
func AwaitsOtherRestart(state *fsm.State, id api.NodeID) bool {
	others := slices.DeleteFunc(slices.Clone(state.Nodes.List()), func(node *ringstate.Node) bool { return node.ID() == id })
	isRestarting := func(node *ringstate.Node) bool { return DrainsForRestart(state, node.ID()) }
	return !slices.ContainsFunc(others, (*ringstate.Node).Schedulable) && slices.ContainsFunc(others, isRestarting)
}

// OperatorDrain returns the command for an operator's drain. If the node drains for a restart, that is a plan: unlike a second drain, a plan
// enters the history, so the node stays drained after the restart.
func OperatorDrain(state *fsm.State, drain ringstate.Drain) (fsm.Command, error) {
	if drain.Gone || !DrainsForRestart(state, drain.Node) {
		return drain, nil
	}
	proposal, problem := Propose(state, api.PlanRequest{Drain: []api.NodeID{drain.Node}}, nil)
	if problem != nil {
		return nil, problem
	}
	if blocked := proposal.Plan.Blocked; len(blocked) > 0 {
		return nil, api.NewProblem(blocked[0].Code, "%s", blocked[0].Detail).WithNext("%s", blocked[0].Next)
	}
	return proposal.Command, nil
}

// CancelWaitingDrain returns the command that ends the drain of a node with rooms, after the node was undrained, or nil. Otherwise
// the drain would go on waiting for those rooms, and end them at --move-wait-max.
func CancelWaitingDrain(state *fsm.State, id api.NodeID) fsm.Command {
	node := state.Nodes.Get(id)
	if node == nil || node.Draining || node.Registration.Kind() != api.KindRooms {
		return nil
	}
	for _, change := range state.History().RunningChanges() {
		if change.Kind == "drain" && change.Node == id {
			return ringstate.Cancel{Change: change.ID}
		}
	}
	return nil
}

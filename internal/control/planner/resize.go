package planner

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// resize returns the wanted replicas after a change of their number. edited is the state with the new number.
func resize(state, edited *fsm.State, changes []api.ChangeID) []ring.NodeIndex {
	replicas := edited.Settings.Replicas
	width := max(state.Settings.Replicas, replicas)
	rows := slices.Repeat([]ring.NodeIndex{ring.NoNode}, state.Slots.Count()*width)
	for number := range state.Slots.Count() {
		copy(rows[number*width:(number+1)*width], replicasToKeep(state, ring.Slot(number), replicas))
	}
	return assignManaged(edited, rows, width, changes, false)
}

// withReplicasDue is State.WithEdits for edits that may make the number of replicas follow the nodes.
func withReplicasDue(state *fsm.State, edits ringstate.Edits) (*fsm.State, ringstate.Edits, []ringstate.Refusal) {
	edited, done, refused := state.WithEdits(edits)
	if edited.Ring().ReplicasDue() == edited.Settings.Replicas {
		return edited, done, refused
	}
	edits.Replicas, edits.IsAuto = edited.Ring().ReplicasDue(), true
	return state.WithEdits(edits)
}

// LowerNumbers says that an operator has lowered the numbers that follow the nodes, or returns "".
func LowerNumbers(before, after *fsm.State) string {
	was, is := before.Settings, after.Settings
	hasFewerReplicas, needsFewer := is.Replicas < was.Replicas, is.AutoMinInSync && is.MinInSync < was.MinInSync
	switch {
	case before.Generation != after.Generation:
		return ""
	case !is.AutoReplicas && hasFewerReplicas && (was.AutoReplicas || needsFewer):
		return fmt.Sprintf("now replicas=%d and min-in-sync=%d, however many nodes there are; to follow the nodes: stead cluster set replicas=auto",
			is.Replicas, max(1, is.MinInSync))
	case !needsFewer && !(is.AutoReplicas && hasFewerReplicas):
		return ""
	}
	return fmt.Sprintf("now replicas=%d and min-in-sync=%d, because fewer than %d nodes remain: a write may be on one disk only until you add nodes",
		is.Replicas, max(1, is.MinInSync), api.ReplicasMax)
}

// replicasToKeep returns the nodes that have a slot already, or should, from which the next wanted replicas are chosen. If there
// are enough without them, it leaves out nodes that have yet to copy the slot. If there are too few, it adds nodes that
// are about to delete it.
func replicasToKeep(state *fsm.State, number ring.Slot, replicas int) []ring.NodeIndex {
	wanted, inSync := state.Slots.Wanted(number), state.Slots.At(number).ISR
	holds := func(index ring.NodeIndex) bool {
		return slices.ContainsFunc(inSync, func(r ringstate.Replica) bool { return r.Node == index })
	}
	copied := slices.DeleteFunc(slices.Clone(wanted), func(index ring.NodeIndex) bool {
		node := state.Nodes.At(index)
		return !holds(index) && node != nil && node.Status != api.NodeDown
	})
	if len(copied) >= replicas {
		return copied
	}
	kept := slices.Clone(wanted)
	for _, replica := range inSync {
		if len(kept) < replicas && !slices.Contains(kept, replica.Node) {
			kept = append(kept, replica.Node)
		}
	}
	return kept
}

// CancelResize plans the return to the number of replicas that slots had before a change.
func CancelResize(state *fsm.State, cancelled *history.Change, changes []api.ChangeID) (Proposal, *api.Problem) {
	return propose(state, api.PlanRequest{Replicas: cancelled.ReplicasBefore}, cancelled.ID, changes, nil)
}

// tooFewNodes says that slots cannot have as many replicas as the settings say, or returns "".
func tooFewNodes(state *fsm.State) string {
	replicas, available := state.Settings.Replicas, countSchedulable(state)
	if available >= replicas {
		return ""
	}
	d := degradation{state: state, available: available}
	return fmt.Sprintf("only %s for %d replicas: slots are degraded until there are more nodes", d.countAvailable(), replicas)
}

package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
)

func (g *nodeRoutes) drainNode(w http.ResponseWriter, r *http.Request) error {
	id := api.NodeID(r.PathValue("id"))
	reason := r.URL.Query().Get("reason")
	if reason != "" && reason != api.ReasonGone {
		return api.NewProblem(api.CodeInvalid, "%q is not %s", api.Truncate(reason), api.ReasonGone).InField("reason")
	}
	loads, _ := g.beats.Loads(time.Now()) // only a leader has them, and only a leader's command is applied
	if problem := planner.CheckDrain(g.replica.State(), id, loads); problem != nil {
		return problem
	}
	return g.commands.changeRing(w, r, ringstate.Drain{Node: id, On: true, Gone: reason == api.ReasonGone}, nil)
}

func (g *nodeRoutes) undrainNode(w http.ResponseWriter, r *http.Request) error {
	id := api.NodeID(r.PathValue("id"))
	changed, err := g.commands.change(w, r, ringstate.Drain{Node: id}, nil)
	if err != nil {
		return err
	}
	if changed.Change != 0 {
		changed.Note = cmp.Or(adviseUndrained(g.replica.State(), id), changed.Note)
	}
	if cancelWaitingDrain(g.replica.State(), id) != nil { // only then do other commands have to wait
		cancel := func(state *fsm.State) (fsm.Command, error) { return cancelWaitingDrain(state, id), nil }
		if _, err := g.commands.proposer.ProposeExclusive(r.Context(), fsm.By(actor(r)), cancel); err != nil {
			return err
		}
	}
	return writeJSON(w, http.StatusOK, changed)
}

// cancelWaitingDrain returns the command that ends the drain of a node with rooms, after the node was undrained, or nil. Otherwise
// the drain would go on waiting for those rooms, and end them at --move-wait-max.
func cancelWaitingDrain(state *fsm.State, id api.NodeID) fsm.Command {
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

// patchNode answers PATCH /v1/nodes/{id}.
func (g *nodeRoutes) patchNode(w http.ResponseWriter, r *http.Request) error {
	var patch api.NodePatch
	return g.commands.changeRing(w, r, nil, func() (fsm.Command, *api.Problem) {
		if problem := decodeStrict(r, &patch); problem != nil {
			return nil, problem
		}
		if patch.Weight == nil && patch.Zone == nil {
			return nil, api.NewProblem(api.CodeInvalid, "weight or zone is required")
		}
		return ringstate.Patch{Node: api.NodeID(r.PathValue("id")), Patch: patch}, nil
	})
}

// removeNode answers DELETE /v1/nodes/{id}.
func (g *nodeRoutes) removeNode(w http.ResponseWriter, r *http.Request) error {
	force := r.URL.Query().Get("force")
	if force != "" && force != "lossy" {
		return api.NewProblem(api.CodeInvalid, "%q is not lossy", api.Truncate(force)).InField("force")
	}
	command := ringstate.Remove{Node: api.NodeID(r.PathValue("id")), Force: force == "lossy"}
	commands := *g.commands
	if !command.Force {
		awaitOtherCopies(r.Context(), g.replica, g.beats, command.Node)
		commands.proposer = provingProposer{commands.proposer, g.beats, command.Node}
	}
	return commands.changeRing(w, r, command, nil)
}

// maintainNode answers POST /v1/nodes/{id}/maintenance.
func (g *nodeRoutes) maintainNode(w http.ResponseWriter, r *http.Request) error {
	var request api.MaintenanceRequest
	return g.commands.changeRing(w, r, nil, func() (fsm.Command, *api.Problem) {
		if problem := decodeStrict(r, &request); problem != nil {
			return nil, problem
		}
		if request.For == nil {
			return nil, api.NewProblem(api.CodeInvalid, `a duration such as "15m" is required; "0s" ends the maintenance`).InField("for")
		}
		if problem := api.ValidateMaintenance(*request.For); problem != nil {
			return nil, problem
		}
		return ringstate.Maintenance{Node: api.NodeID(r.PathValue("id")), For: *request.For}, nil
	})
}

// evictNode answers POST /v1/nodes/{id}/evict.
func (g *nodeRoutes) evictNode(w http.ResponseWriter, r *http.Request) error {
	id := api.NodeID(r.PathValue("id"))
	changed, err := g.commands.change(w, r, ringstate.Evict{Node: id}, nil)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.EvictResponse{ChangeResponse: changed, Kept: keptBy(g.replica.State(), id)})
}

// keptBy lists the slots that an evicted node is still primary of, grouped by the reason.
func keptBy(state *fsm.State, id api.NodeID) []api.SlotsKept {
	node := state.Nodes.Get(id)
	if node == nil {
		return nil
	}
	var kept []api.SlotsKept
	for _, stuck := range state.Ring().StuckSlots(node) {
		at := slices.IndexFunc(kept, func(k api.SlotsKept) bool { return k.Reason == stuck.Reason })
		if at < 0 {
			at, kept = len(kept), append(kept, api.SlotsKept{Reason: stuck.Reason})
		}
		kept[at].Slots = append(kept[at].Slots, stuck.Slot)
	}
	return kept
}

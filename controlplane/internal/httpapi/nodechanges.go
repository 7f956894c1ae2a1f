package httpapi

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
)

// patchNode answers PATCH /v1/nodes/{id}.
func (g *nodeRoutes) patchNode(w http.ResponseWriter, r *http.Request) error {
	var patch api.NodePatch
	changed, err := g.commands.change(w, r, nil, func() (fsm.Command, *api.Problem) {
		if problem := decodeStrict(r, &patch); problem != nil {
			return nil, problem
		}
		if patch.Weight == nil && patch.Zone == nil {
			return nil, api.NewProblem(api.CodeInvalid, "weight or zone is required")
		}
		return ringstate.Patch{Node: api.NodeID(r.PathValue("id")), Patch: patch}, nil
	})
	if err != nil {
		return err
	}
	if patch.Weight != nil && changed.Change != 0 {
		changed.Note = joinNotes(changed.Note, adviseWeighted(g.replica.State()))
	}
	return writeJSON(w, http.StatusOK, changed)
}

// adviseWeighted names the command after which the slots follow the weights, or returns "" if they do already.
func adviseWeighted(state *fsm.State) string {
	if state.HandsOver() || state.Settings.HasSessions() {
		return ""
	}
	even, problem := planner.Propose(state, api.PlanRequest{Rebalance: true}, nil)
	if problem != nil || even.Plan.LeavesWaiting == 0 {
		return ""
	}
	return fmt.Sprintf("nodes with on_down wait keep their slots: stead ring rebalance moves %d of them, without their state", even.Plan.LeavesWaiting)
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

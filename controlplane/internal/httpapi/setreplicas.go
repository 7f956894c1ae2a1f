package httpapi

import (
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/planner"
)

// setReplicas answers PATCH /v1/cluster if it changes the number of replicas. That is a plan: nodes copy and delete slots.
func (g *planRoutes) setReplicas(w http.ResponseWriter, r *http.Request, replicas int) error {
	return g.changeReplicas(w, r, func(state *fsm.State, changes []api.ChangeID) (planner.Proposal, *api.Problem) {
		return planner.Propose(state, api.PlanRequest{Replicas: replicas}, changes)
	})
}

// cancelReplicas cancels a running change of the number of replicas, by a plan that returns to the earlier number.
func (g *planRoutes) cancelReplicas(w http.ResponseWriter, r *http.Request, id api.ChangeID) error {
	return g.changeReplicas(w, r, func(state *fsm.State, changes []api.ChangeID) (planner.Proposal, *api.Problem) {
		change, problem := state.History().Change(id)
		if problem != nil {
			return planner.Proposal{}, problem
		}
		return planner.CancelResize(state, change, changes)
	})
}

// changeReplicas applies a plan, and responds with the change.
func (g *planRoutes) changeReplicas(w http.ResponseWriter, r *http.Request, propose func(*fsm.State, []api.ChangeID) (planner.Proposal, *api.Problem)) error {
	plan, err := g.apply(w, r, intent{apply: true, propose: propose})
	if err != nil {
		return err
	}
	response := api.ChangeResponse{Version: g.replica.State().Version(), Note: "nothing to change"}
	if plan.Applied != nil {
		response = *plan.Applied
	}
	if plan.Applied != nil && w.Header().Get(api.HeaderReplayed) == "" {
		response.Note = plan.Note
	}
	return writeJSON(w, http.StatusOK, response)
}

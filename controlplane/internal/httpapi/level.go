package httpapi

import (
	"fmt"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// setLevel answers a PATCH /v1/cluster with level. A raise ends a hold.
func (g *clusterRoutes) setLevel(w http.ResponseWriter, r *http.Request, level int) error {
	first := g.services.server.first // it has the level of all services
	before := first.replica.State()
	if problem := g.checkLevel(level); problem != nil {
		return problem
	}
	result, err := first.commands.propose(w, r, fsm.Level{Level: level})
	if err == nil && level > before.Level && fsm.IsLevelHeld(before) {
		_, err = first.commands.proposer.Propose(r.Context(), fsm.By(actor(r)), fsm.HoldLevel(first.replica.State(), false))
	}
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: result.Version, Note: result.Note})
}

// checkLevel refuses a level that would stop a member.
func (g *clusterRoutes) checkLevel(level int) *api.Problem {
	for _, member := range g.members.Members() {
		if member.Level < level {
			return api.NewProblem(api.CodeUnsupported, "member %s supports levels up to %d", member.Name, member.Level).InField("level").
				WithNext("upgrade that member first")
		}
	}
	return nil
}

// holdLevel answers a PATCH /v1/cluster with hold_level.
func (g *clusterRoutes) holdLevel(w http.ResponseWriter, r *http.Request, hold bool) error {
	first := g.services.server.first
	result, err := first.commands.propose(w, r, fsm.HoldLevel(first.replica.State(), hold))
	if err != nil {
		return err
	}
	state := first.replica.State()
	note := "the level rises by itself, a day after all processes have reported a build that supports a higher one"
	if fsm.IsLevelHeld(state) {
		note = fmt.Sprintf("the cluster stays at level %d until you raise it, or set level=auto", state.Level)
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: result.Version, Note: note})
}

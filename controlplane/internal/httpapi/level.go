package httpapi

import (
	"fmt"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// setLevel answers a PATCH /v1/cluster with level.
func (g *clusterRoutes) setLevel(w http.ResponseWriter, r *http.Request, level int) error {
	for _, member := range g.members.Members() {
		if member.Level < level {
			return api.NewProblem(api.CodeUnsupported, "member %s supports levels up to %d", member.Name, member.Level).InField("level").
				WithNext("upgrade that member first")
		}
	}
	result, err := g.commands.propose(w, r, fsm.Level{Level: level})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: result.Version, Note: result.Note})
}

// holdLevel answers a PATCH /v1/cluster with hold_level.
func (g *clusterRoutes) holdLevel(w http.ResponseWriter, r *http.Request, hold bool) error {
	result, err := g.commands.propose(w, r, fsm.HoldLevel(g.replica.State(), hold))
	if err != nil {
		return err
	}
	state := g.replica.State()
	note := "the level rises by itself, a day after all processes have reported a build that supports a higher one"
	if fsm.IsLevelHeld(state) {
		note = fmt.Sprintf("the cluster stays at level %d until you set a level, or level=auto", state.Level)
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Version: result.Version, Note: note})
}

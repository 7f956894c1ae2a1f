package httpapi

import (
	"net/http"
	"reflect"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// setKind answers PATCH /v1/cluster if the patch has a kind.
func (g *clusterRoutes) setKind(w http.ResponseWriter, r *http.Request, patch api.SettingsPatch) error {
	if !reflect.DeepEqual(patch, api.SettingsPatch{Kind: patch.Kind, Force: patch.Force}) {
		return api.NewProblem(api.CodeInvalid, "change the kind on its own, without other settings").InField("kind")
	}
	if problem := patch.Kind.Validate(); problem != nil {
		return problem
	}
	result, err := g.commands.propose(w, r, ringstate.SetKind{Kind: *patch.Kind, Force: patch.Force})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, api.ChangeResponse{Change: result.Change, Version: result.Version, Note: result.Note})
}

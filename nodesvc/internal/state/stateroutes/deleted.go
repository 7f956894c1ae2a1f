package stateroutes

import (
	"encoding/json"
	"io"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
)

// undeleteRequestMax has room for the names of all paths that a key can have.
const undeleteRequestMax = 8 << 20

// listDeleted responds with api.KeptFiles, the oldest first.
func (s Directories) listDeleted(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	stored, err := s.Keeper.Export(r.Context(), key)
	if err != nil {
		return "", err
	}
	defer stored.Close()
	deleted, err := stored.Returnable()
	if err != nil {
		return "", err
	}
	files := make([]api.KeptFile, len(deleted))
	for i, f := range deleted {
		files[i] = f.Kept()
		files[i].Node = s.Responder.Node.ID()
		files[i].Version = nodecall.KeptDeleted
		if stored.IsTaken(f) {
			files[i].Version = nodecall.KeptReplaced
		}
	}
	WriteJSON(w, files)
	return "", nil
}

func (s Directories) undelete(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, undeleteRequestMax))
	if err != nil {
		return "", api.NewProblem(api.CodeTooLarge, "cannot read the request: %v", err)
	}
	var names []string
	if err := json.Unmarshal(body, &names); err != nil || len(names) == 0 {
		return "", api.NewProblem(api.CodeInvalid, "the body must be a JSON list with the names of deleted files")
	}
	return "put back", s.Keeper.Undelete(r.Context(), key, names)
}

// Package programroutes serves the paths below /.stead/ at which operators and members act on the programs of keys. It turns requests into
// calls of packages perkey and releases, and owns nothing. Package stateroutes has the paths that other sidecars serve too.
package programroutes

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/stateroutes"
)

// Routes serves the paths for the programs of keys.
type Routes struct {
	Responder stateroutes.Responder
	Store     *keystate.Store
	Programs  *perkey.Keeper
	Releases  *releases.Host
}

// AddRoutes adds the paths for members, those of releases, and these for operators. Another node than the key's redirects to that one.
//
//	PUT    /.stead/key?key=K         creates a key; with force=true, also from a template that names its own directory
//	DELETE /.stead/key?key=K         deletes it
//	POST   /.stead/key/restart?key=K stops its program
//	POST   /.stead/key/exec?key=K    runs a command in its directory
//	POST   /.stead/key/shell?key=K   does so with input while it runs, or with a terminal
//	PUT    /.stead/key/settings?key=K creates it with settings; PATCH changes them; GET returns them, with the secret
func (s Routes) AddRoutes(mux *http.ServeMux) {
	mux.Handle("PUT "+nodecall.KeyPath, s.Responder.ForKey(s.createKey))
	mux.Handle("DELETE "+nodecall.KeyPath, s.Responder.ForKey(s.deleteKey))
	mux.Handle("POST "+nodecall.KeyRestartPath, s.Responder.ForKey(s.restartKey))
	mux.Handle("POST "+nodecall.KeyExecPath, s.Responder.ForKey(s.execInKey))
	mux.Handle("POST "+nodecall.KeyShellPath, s.Responder.ForKey(s.shellInKey))
	mux.Handle("GET "+nodecall.KeySettingsPath, s.Responder.ForKey(s.revealKey))
	mux.Handle("PUT "+nodecall.KeySettingsPath, s.Responder.ForKey(s.setKey))
	mux.Handle("PATCH "+nodecall.KeySettingsPath, s.Responder.ForKey(s.setKey))
	mux.Handle("POST "+releasecall.StartPath, s.Responder.ForKey(s.startKey))
	s.Releases.AddRoutes(mux)
	s.addCreationRoutes(mux)
	s.addMemberRoutes(mux)
}

func (s Routes) createKey(_ http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	return "created", s.Programs.Create(r.Context(), key, r.URL.Query().Get("force") == "true")
}

// settingsRequestMax limits the JSON of an api.KeySettingsChange, in which each byte of a variable may take six.
const settingsRequestMax = 16 * api.VariablesSizeMax

func (s Routes) setKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	var change api.KeySettingsChange
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, settingsRequestMax))
	if err != nil {
		return "", api.NewProblem(api.CodeTooLarge, "cannot read the request: %v", err)
	}
	if problem := api.DecodeStrict(body, &change); problem != nil {
		return "", problem
	}
	if r.Method == http.MethodPut {
		return "created", s.Programs.CreateWith(r.Context(), key, change)
	}
	return "set", s.Programs.Set(r.Context(), key, change)
}

func (s Routes) revealKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	change, err := s.Releases.Reveal(r.Context(), key)
	if err == nil {
		s.Responder.Logger.Info("an operator has read the variables and the secret of a key", "key", string(key), "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
		stateroutes.WriteJSON(w, change)
	}
	return "", err
}

func (s Routes) deleteKey(_ http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	return "deleted", s.Responder.Node.Keys.DeleteHere(r.Context(), key)
}

func (s Routes) restartKey(_ http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	return "restarted", s.Programs.Restart(r.Context(), key)
}

func (s Routes) startKey(w http.ResponseWriter, r *http.Request, key []byte) (string, error) {
	watched, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("watch"), "0"))
	if err != nil {
		return "", api.NewProblem(api.CodeInvalid, "it must be the number of a release").InField("watch")
	}
	crash, err := s.Programs.Try(r.Context(), key, watched)
	if errors.As(err, new(guard.Starting)) {
		return releasecall.Starting, nil
	}
	if crash != nil {
		stateroutes.WriteJSON(w, releasecall.Started{Key: api.EncodeKey(key), Result: "crashed", Crash: crash})
		return "", nil
	}
	return "started", err
}

package sidecar

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/largekey"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// conditionsTimeout is how long a node waits until the replicas have confirmed the keys of a query. The member asks again for the rest.
const conditionsTimeout = 2 * time.Second

// keyPrograms serves the requests about the programs of keys that members send for operators.
type keyPrograms struct {
	node     *node.Node
	state    *keystate.Store
	programs *perkey.Keeper
	releases *releases.Host
}

func (p keyPrograms) addRoutes(mux *http.ServeMux) {
	mux.Handle("POST "+api.NodeKeysPath+keylist.ConditionsName, p.node.API.KeyHandler(p.conditions))
	mux.Handle("POST "+api.NodeKeysPath+keychange.RestartName, p.node.API.KeyHandler(p.restart))
	mux.Handle("POST "+api.NodeKeysPath+keychange.VariablesName, p.node.API.KeyHandler(p.setVariables))
	mux.Handle("POST "+api.NodeKeysPath+keychange.RemoveFilesName, p.node.API.KeyHandler(p.removeFiles))
}

// conditions describes those keys of a query that the node serves, as their replicas confirm. It wakes no key.
func (p keyPrograms) conditions(w http.ResponseWriter, r *http.Request) error {
	keys, err := readKeyRequest(w, r, new(api.KeyConditionQuery))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), conditionsTimeout)
	defer cancel()
	described := make(chan api.KeyCondition, len(keys))
	pace.ForEach(ctx, len(keys), keys, func(key []byte) {
		var condition api.KeyCondition
		read := func() error {
			condition = p.conditionOf(key)
			return nil
		}
		if p.node.Read(ctx, key, read) == nil {
			described <- condition
		}
	})
	close(described)
	var result api.KeyConditions
	for condition := range described {
		result.Keys = append(result.Keys, condition)
	}
	writeJSON(w, result)
	return nil
}

func (p keyPrograms) conditionOf(key []byte) api.KeyCondition {
	condition := api.KeyCondition{Key: api.EncodeKey(key), State: api.ProgramAbsent}
	slot := p.node.View().Slot(key)
	version, err := p.state.DirectoryVersion(slot, key)
	var settings *api.KeySettings
	if err == nil && version > 0 {
		condition.State, condition.Reason = p.programs.Condition(key)
		condition.Large = p.programs.TooLarge(key)
		settings, err = p.releases.Describe(slot, key)
	}
	if err != nil {
		condition.State, condition.Reason = api.ProgramUnknown, err.Error()
	}
	if condition.Large != nil {
		condition.Remedy = largekey.Remedy(*condition.Large)
	}
	if settings != nil {
		condition.Program, condition.Release = settings.Program, settings.Release
		condition.Next, condition.Pinned = settings.Next, settings.Pinned
	}
	return condition
}

func (p keyPrograms) restart(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyRestart
	key, err := readKeyRequest(w, r, &asked)
	if err != nil {
		return err
	}
	ctx, err := p.forLife(r, key)
	if err != nil {
		return err
	}
	if err := p.programs.Restart(ctx, key); err != nil {
		return err
	}
	writeJSON(w, api.ProgramChanged{Key: asked.Key})
	return nil
}

func (p keyPrograms) setVariables(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyVariables
	key, err := readKeyRequest(w, r, &asked)
	if err != nil {
		return err
	}
	ctx, err := p.forLife(r, key)
	if err != nil {
		return err
	}
	if err := p.programs.Set(ctx, key, api.KeySettingsChange{VariableChange: asked.VariableChange}); err != nil {
		return err
	}
	writeJSON(w, api.ProgramChanged{Key: asked.Key})
	return nil
}

// forLife refuses a request that is meant for another life than the key's. Its context lets the change check that again.
func (p keyPrograms) forLife(r *http.Request, key []byte) (context.Context, error) {
	ctx, meant := r.Context(), api.Life(r.URL.Query().Get(keychange.LifeParameter))
	view := p.node.View()
	if meant == "" || view == nil { // without a ring, the change fails
		return ctx, nil
	}
	check := func() error {
		settings, _ := p.releases.Describe(view.Slot(key), key) // the change reports a key that is missing or damaged
		if settings == nil {
			return nil
		}
		if problem := lifecheck.Refuse(meant, settings.Life); problem != nil {
			return problem
		}
		return nil
	}
	if check() != nil { // only a read proves that the state is current
		if err := p.node.Read(ctx, key, check); err != nil {
			return nil, err
		}
	}
	return keyops.WithLifeCheck(ctx, check), nil
}

func (p keyPrograms) removeFiles(w http.ResponseWriter, r *http.Request) error {
	var asked api.FileRemoval
	key, err := readKeyRequest(w, r, &asked)
	if err != nil {
		return err
	}
	removed, err := p.programs.RemoveFiles(r.Context(), key, asked)
	if err != nil {
		return err
	}
	writeJSON(w, removed)
	return nil
}

// readKeyRequest reads a body in JSON into request, and returns the key or keys that it names.
func readKeyRequest[Keys any](w http.ResponseWriter, r *http.Request, request interface{ Decode() (Keys, *api.Problem) }) (keys Keys, err error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, settingsRequestMax))
	if err != nil {
		return keys, api.NewProblem(api.CodeTooLarge, "cannot read the request: %v", err)
	}
	if problem := api.DecodeStrict(body, request); problem != nil {
		return keys, problem
	}
	keys, problem := request.Decode()
	if problem != nil {
		return keys, problem
	}
	return keys, nil
}

package programroutes

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/largekey"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/state/stateroutes"
)

// conditionsTimeout is how long a node waits until the replicas have confirmed the keys of a query. The member asks again for the rest.
const conditionsTimeout = 2 * time.Second

// addMemberRoutes adds the paths for the requests that members send for operators.
func (s Routes) addMemberRoutes(mux *http.ServeMux) {
	mux.Handle("GET "+api.NodeKeysPath+keylist.LogsName, s.Responder.Node.API.KeyHandler(s.showOutput))
	mux.Handle("POST "+api.NodeKeysPath+keylist.UsageName, s.Responder.Node.API.KeyHandler(s.Programs.Usage.ServeReport))
	mux.Handle("POST "+api.NodeKeysPath+keylist.ConditionsName, s.Responder.Node.API.KeyHandler(s.conditions))
	mux.Handle("POST "+api.NodeKeysPath+keychange.RestartName, s.Responder.Node.API.KeyHandler(s.restart))
	mux.Handle("POST "+api.NodeKeysPath+keychange.VariablesName, s.Responder.Node.API.KeyHandler(s.setVariables))
	mux.Handle("POST "+api.NodeKeysPath+keychange.RemoveFilesName, s.Responder.Node.API.KeyHandler(s.removeFiles))
}

// Process implements stateroutes.Details.Process.
func (s Routes) Process(slot api.Slot, key []byte) (_ *api.KeyProcess, err error) {
	process := s.Programs.Process(key)
	process.Settings, err = s.Releases.Describe(slot, key)
	return &process, err
}

func (s Routes) showOutput(w http.ResponseWriter, r *http.Request) error {
	limit, err := strconv.Atoi(r.URL.Query().Get("limit"))
	if err != nil || limit < 1 {
		return api.NewProblem(api.CodeInvalid, "it must be a number of lines").InField("limit")
	}
	since, _ := time.Parse(time.RFC3339, r.URL.Query().Get("since")) // the member has checked it
	return s.Responder.ReadKey(w, r, func(slot api.Slot, key []byte) (any, error) {
		log, err := s.Programs.Logs.Lines(slot, key, since, r.URL.Query().Get("after"), limit)
		if err != nil {
			return nil, err
		}
		log.Node = s.Responder.Node.ID()
		version, err := s.Store.DirectoryVersion(slot, key)
		if err == nil && version == 0 && len(log.Lines) == 0 && !s.Responder.Node.View().Settings.Groups.Has(key) {
			err = api.NewProblem(api.CodeKeyUnknown, "the key has no directory").WithNext("list the keys: stead keys")
		}
		return log, err
	})
}

// conditions describes those keys of a query that the node serves, as their replicas confirm. It wakes no key.
func (s Routes) conditions(w http.ResponseWriter, r *http.Request) error {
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
			condition = s.conditionOf(key)
			return nil
		}
		if s.Responder.Node.Read(ctx, key, read) == nil {
			described <- condition
		}
	})
	close(described)
	var result api.KeyConditions
	for condition := range described {
		result.Keys = append(result.Keys, condition)
	}
	stateroutes.WriteJSON(w, result)
	return nil
}

func (s Routes) conditionOf(key []byte) api.KeyCondition {
	condition := api.KeyCondition{Key: api.EncodeKey(key), State: api.ProgramAbsent}
	slot := s.Responder.Node.View().Slot(key)
	version, err := s.Store.DirectoryVersion(slot, key)
	var settings *api.KeySettings
	if err == nil && version > 0 {
		condition.State, condition.Reason = s.Programs.Condition(key)
		condition.Large = s.Programs.TooLarge(key)
		settings, err = s.Releases.Describe(slot, key)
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

func (s Routes) restart(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyRestart
	key, err := readKeyRequest(w, r, &asked)
	if err != nil {
		return err
	}
	ctx, err := s.forLife(r, key)
	if err != nil {
		return err
	}
	if err := s.Programs.Restart(ctx, key); err != nil {
		return err
	}
	stateroutes.WriteJSON(w, api.ProgramChanged{Key: asked.Key})
	return nil
}

func (s Routes) setVariables(w http.ResponseWriter, r *http.Request) error {
	var asked api.KeyVariables
	key, err := readKeyRequest(w, r, &asked)
	if err != nil {
		return err
	}
	ctx, err := s.forLife(r, key)
	if err != nil {
		return err
	}
	if err := s.Programs.Set(ctx, key, api.KeySettingsChange{VariableChange: asked.VariableChange}); err != nil {
		return err
	}
	stateroutes.WriteJSON(w, api.ProgramChanged{Key: asked.Key})
	return nil
}

// forLife refuses a request that is meant for another life than the key's. Its context lets the change check that again.
func (s Routes) forLife(r *http.Request, key []byte) (context.Context, error) {
	ctx, meant := r.Context(), api.Life(r.URL.Query().Get(keychange.LifeParameter))
	view := s.Responder.Node.View()
	if meant == "" || view == nil { // without a ring, the change fails
		return ctx, nil
	}
	check := func() error {
		settings, _ := s.Releases.Describe(view.Slot(key), key) // the change reports a key that is missing or damaged
		if settings == nil {
			return nil
		}
		if problem := lifecheck.Refuse(meant, settings.Life); problem != nil {
			return problem
		}
		return nil
	}
	if check() != nil { // only a read proves that the state is current
		if err := s.Responder.Node.Read(ctx, key, check); err != nil {
			return nil, err
		}
	}
	return keyops.WithLifeCheck(ctx, check), nil
}

func (s Routes) removeFiles(w http.ResponseWriter, r *http.Request) error {
	var asked api.FileRemoval
	key, err := readKeyRequest(w, r, &asked)
	if err != nil {
		return err
	}
	removed, err := s.Programs.RemoveFiles(r.Context(), key, asked)
	if err != nil {
		return err
	}
	stateroutes.WriteJSON(w, removed)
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

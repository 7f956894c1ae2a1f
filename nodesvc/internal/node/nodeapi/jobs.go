package nodeapi

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/jobrunner"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// jobRequestMax is the largest body of a request of package jobcall, in bytes.
const jobRequestMax = 4 << 20

// Jobs serve the requests with which the control plane runs jobs.
type Jobs struct {
	Slots        *nodeslots.Slots
	Life         *lifecycle.Lifecycle
	Restrictions *limits.Restrictions
	Sender       *guard.AlarmSender
	Restorer     jobrunner.Restorer

	opening sync.Once
	runner  *jobrunner.Runner
}

// Routes returns one route for each verb.
func (j *Jobs) Routes() (routes []endpoint.KeyRoute) {
	for verb := range jobrunner.Verbs {
		routes = append(routes, endpoint.KeyRoute{Method: http.MethodPost, Name: string(verb), Serve: func(w http.ResponseWriter, r *http.Request) error {
			return j.serve(w, r, verb)
		}})
	}
	return routes
}

func (j *Jobs) serve(w http.ResponseWriter, r *http.Request, verb jobcall.Verb) error {
	if !j.Life.Gate.Add() {
		return endpoint.Draining()
	}
	defer j.Life.Gate.Done()
	if _, problem := j.Slots.Alarms(); problem != nil {
		return problem
	}
	var request jobcall.Request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, jobRequestMax)).Decode(&request); err != nil {
		return api.NewProblem(api.CodeBadRequest, "cannot read the body: %v", err)
	}
	view := j.Slots.View()
	for _, slot := range request.Slots {
		isForeign := func(key []byte) bool { return len(key) == 0 || len(key) > api.KeyLengthMax || view.Slot(key) != slot }
		if int(slot) >= view.Table.Bits.Slots() || slices.ContainsFunc(request.Keys[slot], isForeign) {
			return api.NewProblem(api.CodeInvalid, "slot %d does not exist, or does not have one of its keys", slot).InField("slots")
		}
	}
	j.opening.Do(j.open)
	endpoint.WriteJSON(w, j.runner.Serve(r.Context(), verb, &request))
	return nil
}

func (j *Jobs) open() {
	opened := j.Slots.Opened.Load()
	config := jobrunner.Config{
		Store: opened.Alarms.Store, Engine: opened.Engine, Stopping: j.Life.Draining, Restorer: j.Restorer,
		Send: func(ctx context.Context, job jobcall.Job, slot api.Slot, key []byte) jobrunner.Outcome {
			return j.Sender.SendForJob(ctx, opened.Engine, job, slot, key)
		},
	}
	if _, service, problem := j.Slots.Keyed(); problem == nil {
		config.Keys = func(slot api.Slot) iter.Seq2[[]byte, error] {
			return keysOnly(service.Keys(slot), j.Restrictions.IsReserved)
		}
		config.FindKey = func(slot api.Slot, key []byte) error {
			_, err := service.Key(slot, key)
			return err
		}
	}
	j.runner = jobrunner.New(config)
}

func keysOnly(states iter.Seq2[keyops.KeyState, error], isReserved func([]byte) bool) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for state, err := range states {
			if (err != nil || !isReserved(state.Key)) && !yield(state.Key, err) {
				return
			}
		}
	}
}

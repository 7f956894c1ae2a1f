package nodesvc

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/jobcall"
	"github.com/stead-io/stead/nodesvc/alarms"
	"github.com/stead-io/stead/nodesvc/internal/jobrunner"
)

// jobRequestMax is the largest body of a request of package jobcall, in bytes.
const jobRequestMax = 4 << 20

// jobRoutes serve the requests with which the control plane runs jobs.
type jobRoutes struct {
	slots      *nodeSlots
	life       *lifecycle
	membership *membership
	sender     *alarmSender
	restorer   jobrunner.Restorer

	opening sync.Once
	runner  *jobrunner.Runner
}

func (j *jobRoutes) routes() (routes []keyRoute) {
	for verb := range jobrunner.Verbs {
		routes = append(routes, keyRoute{method: http.MethodPost, name: string(verb), serve: func(w http.ResponseWriter, r *http.Request) error {
			return j.serve(w, r, verb)
		}})
	}
	return routes
}

func (j *jobRoutes) serve(w http.ResponseWriter, r *http.Request, verb jobcall.Verb) error {
	if !j.life.gate.add() {
		return draining()
	}
	defer j.life.gate.done()
	if _, problem := j.slots.alarms(); problem != nil {
		return problem
	}
	var request jobcall.Request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, jobRequestMax)).Decode(&request); err != nil {
		return api.NewProblem(api.CodeBadRequest, "cannot read the body: %v", err)
	}
	view := j.slots.view()
	for _, slot := range request.Slots {
		isForeign := func(key []byte) bool { return len(key) == 0 || len(key) > api.KeyLengthMax || view.Slot(key) != slot }
		if int(slot) >= view.Table.Bits.Slots() || slices.ContainsFunc(request.Keys[slot], isForeign) {
			return api.NewProblem(api.CodeInvalid, "slot %d does not exist, or does not have one of its keys", slot).InField("slots")
		}
	}
	j.opening.Do(j.open)
	writeJSON(w, j.runner.Serve(r.Context(), verb, &request))
	return nil
}

func (j *jobRoutes) open() {
	opened := j.slots.opened.Load()
	config := jobrunner.Config{
		Store: opened.alarms.store, Engine: opened.engine, AllowMarks: j.membership.allowKeyRecords, Stopping: j.life.draining, Restorer: j.restorer,
		Send: func(ctx context.Context, job jobcall.Job, slot api.Slot, key []byte) jobrunner.Outcome {
			return j.sender.sendForJob(ctx, opened.engine, job, slot, key)
		},
	}
	if _, service, problem := j.slots.keyed(); problem == nil {
		config.Keys = func(slot api.Slot) iter.Seq2[[]byte, error] { return keysOnly(service.Keys(slot)) }
		config.FindKey = func(slot api.Slot, key []byte) error {
			_, err := service.Key(slot, key)
			return err
		}
	}
	j.runner = jobrunner.New(config)
}

// deleteMarks deletes the marks that jobs have for a key, with their responses. That of one job stays, unless it is 0.
func (o *openedSlots) deleteMarks(ctx context.Context, slot api.Slot, key []byte, except api.JobID) error {
	if o.alarms == nil {
		return nil
	}
	jobs, err := o.alarms.store.Jobs(slot)
	for i := 0; err == nil && i < len(jobs); i++ {
		var hasMark bool
		if hasMark, err = o.alarms.store.HasMark(slot, jobs[i], key); hasMark && jobs[i].ID != except {
			_, err = o.engine.UpdateAlarms(ctx, slot, alarms.SetMarks(jobs[i], []alarms.KeyMark{{Key: key}}))
		}
	}
	return err
}

// resetMarks has jobs send their request again to a key whose state was replaced. A failure stays, for a retry.
func (o *openedSlots) resetMarks(ctx context.Context, slot api.Slot, key []byte) error {
	if o.alarms == nil {
		return nil
	}
	jobs, err := o.alarms.store.Jobs(slot)
	for i := 0; err == nil && i < len(jobs); i++ {
		var mark alarms.Mark
		next := alarms.KeyMark{Key: key}
		switch mark, err = o.alarms.store.MarkOf(slot, jobs[i], key); {
		case mark.Restores:
			continue
		case mark.Status == alarms.MarkDone:
			next.Mark = alarms.Mark{Status: alarms.MarkToDo, Pass: mark.Pass}
		case mark.Status == alarms.MarkToDo && mark.Tries > 0: // without a mark, an outcome for the former state is not stored
		default:
			continue
		}
		_, err = o.engine.UpdateAlarms(ctx, slot, alarms.SetMarks(jobs[i], []alarms.KeyMark{next}))
	}
	return err
}

func keysOnly(states iter.Seq2[KeyState, error]) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for state, err := range states {
			if !yield(state.Key, err) {
				return
			}
		}
	}
}

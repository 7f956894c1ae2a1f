package keyalarms

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// ServeList responds to an operator with the alarms of all slots that this node serves, or of one key. ?status= selects those that are late, failing,
// dead or paused. The first part of a list also has the number of all alarms of the node.
func (a *Alarms) ServeList(w http.ResponseWriter, r *http.Request) {
	limit, problem := limitOf(r)
	if problem != nil {
		problem.WriteTo(w)
		return
	}
	if encoded := r.URL.Query().Get("key"); encoded != "" {
		key, err := api.DecodeKey(encoded)
		if err != nil {
			api.NewProblem(api.CodeBadKey, "%v", err).InField("key").WriteTo(w)
			return
		}
		if err := a.serveOfKey(w, r, key); err != nil {
			a.refuseForKey(w, r, key, err)
		}
		return
	}
	list, err := a.served(r.URL.Query(), limit)
	if err != nil {
		endpoint.ProblemOf(err).WriteTo(w)
		return
	}
	endpoint.WriteJSON(w, list)
}

func (a *Alarms) served(query url.Values, limit int) (list api.Alarms, err error) {
	opened, problem := a.Open()
	if problem != nil {
		return list, problem
	}
	after := query.Get("after")
	list.Alarms, list.Next, err = opened.Store.List(api.AlarmStatus(query.Get("status")), after, limit, time.Now(), a.Node.Owns)
	for i := range list.Alarms {
		list.Alarms[i].Node = a.Node.ID()
	}
	if after == "" {
		counts := opened.Runner.Stats(a.Node.Owns).AlarmCounts
		list.Counts = &counts
	}
	return list, err
}

// refuseForKey responds with the error of an operator's request for a key.
func (a *Alarms) refuseForKey(w http.ResponseWriter, r *http.Request, key []byte, err error) {
	if api.CodeOf(err) == api.CodeNotOwner {
		a.Redirect(w, r, a.Node.View().Slot(key))
		return
	}
	endpoint.ProblemOf(err).WriteTo(w)
}

// ServeAction carries out an operator's action.
func (a *Alarms) ServeAction(w http.ResponseWriter, r *http.Request) {
	opened, problem := a.Usable()
	if problem != nil {
		problem.WriteTo(w)
		return
	}
	var action api.AlarmAction
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, 16<<10))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&action); err != nil {
		api.NewProblem(api.CodeInvalid, "the body is not an action in JSON: %v", err).WriteTo(w)
		return
	}
	if action.Key == "" && (action.Do == "pause" || action.Do == "resume") {
		a.pauseSlots(w, r, opened, action.Do == "pause")
		return
	}
	key, err := api.DecodeKey(action.Key)
	if err != nil {
		api.NewProblem(api.CodeBadKey, "%v", err).InField("key").WriteTo(w)
		return
	}
	record, problem := recordOf(action, key)
	if problem != nil {
		problem.WriteTo(w)
		return
	}
	ctx := r.Context()
	if action.Do == "delete" {
		ctx = fulldisk.Freeing(ctx)
	}
	_, err = a.Update(ctx, key, record)
	switch {
	case errors.Is(err, alarms.ErrAbsent):
		api.NewProblem(api.CodeNotFound, "the key has no alarm %q", api.Truncate(action.Name)).WriteTo(w)
	case err != nil:
		a.refuseForKey(w, r, key, err)
	default:
		a.Logger.Warn("alarms changed", "do", action.Do, "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
		w.WriteHeader(http.StatusNoContent)
	}
}

// recordOf returns the record that carries out the action for a key.
func recordOf(a api.AlarmAction, key []byte) ([]byte, *api.Problem) {
	switch a.Do {
	case "replay":
		return alarms.Replay(key, a.Name, time.Now()), nil
	case "delete":
		return alarms.Delete(key, a.Name), nil
	case "pause", "resume":
		return alarms.Pause(key, a.Do == "pause"), nil
	default:
		return nil, api.NewProblem(api.CodeInvalid, "%q is none of replay, delete, pause, resume", api.Truncate(a.Do)).InField("do")
	}
}

// pausesAtOnce is how many slots are paused at a time.
const pausesAtOnce = 64

// pauseSlots pauses or resumes all slots that this node serves.
func (a *Alarms) pauseSlots(w http.ResponseWriter, r *http.Request, opened *Slots, paused bool) {
	var (
		running sync.WaitGroup
		mu      sync.Mutex
		done    = api.PausedSlots{Slots: []api.Slot{}}
		failure error
	)
	places := make(chan struct{}, pausesAtOnce)
	for i := range a.Node.View().Table.Bits.Slots() {
		slot := api.Slot(i)
		if !a.Node.Owns(slot) {
			continue
		}
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			err := pauseSlot(r.Context(), opened, slot, paused)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failure = err
			} else {
				done.Slots = append(done.Slots, slot)
			}
		})
	}
	running.Wait()
	if failure != nil && api.CodeOf(failure) != api.CodeNotOwner { // what moves meanwhile is paused by its next node
		endpoint.ProblemOf(failure).WriteTo(w)
		return
	}
	a.Logger.Warn("alarms of all slots changed", "paused", paused, "slots", len(done.Slots), "actor", api.Truncate(r.Header.Get(api.HeaderActor)))
	endpoint.WriteJSON(w, done)
}

// pauseSlot pauses a slot, or resumes it with the alarms that restores have paused.
func pauseSlot(ctx context.Context, opened *Slots, slot api.Slot, paused bool) error {
	if opened.Store.IsSlotPaused(slot) != paused {
		if _, err := opened.Engine.UpdateAlarms(ctx, slot, alarms.Pause(nil, paused)); err != nil {
			return err
		}
	}
	if paused {
		return nil
	}
	for record, err := range opened.Store.ResumeRestored(slot) {
		if err == nil {
			_, err = opened.Engine.UpdateAlarms(ctx, slot, record)
		}
		if err != nil {
			return err
		}
	}
	return opened.Engine.Read(ctx, slot, func() error { return nil }, false) // a former primary may have found nothing to resume
}

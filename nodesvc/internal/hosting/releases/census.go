package releases

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// slotsAtOnce is how many slots a census counts at a time. Most of that time, it waits for replicas.
const slotsAtOnce = 16

// serveCensus counts the slots that the node serves, as their replicas confirm. It wakes no key.
func (h *Host) serveCensus(w http.ResponseWriter, r *http.Request) error {
	var (
		slots []api.Slot
		plan  releasecall.Plan
		mu    sync.Mutex
		total releasecall.Census
	)
	if err := readJSON(w, r, &slots); err != nil {
		return err
	}
	if text := r.URL.Query().Get("plan"); text != "" && json.Unmarshal([]byte(text), &plan) != nil {
		return api.NewProblem(api.CodeInvalid, "it is not a rollback in JSON").InField("plan")
	}
	ctx, cancel := context.WithTimeout(r.Context(), listWait)
	defer cancel()
	pace.ForEach(ctx, slotsAtOnce, slots, func(slot api.Slot) {
		var counted releasecall.Census
		if h.node.ReadSlot(ctx, slot, func() (err error) { counted, err = h.count(slot, plan); return err }) == nil { // the caller asks again for others
			mu.Lock()
			defer mu.Unlock()
			total.Add(counted)
		}
	})
	h.mu.Lock()
	for program, byRelease := range h.traffic {
		for release, t := range byRelease {
			*total.Traffic.Of(program, release) = releasecall.Traffic{Errors: t.errors.Load(), Requests: t.requests.Load()}
		}
	}
	h.mu.Unlock()
	endpoint.WriteJSON(w, total)
	return nil
}

func (h *Host) count(slot api.Slot, plan releasecall.Plan) (releasecall.Census, error) {
	c, list, view := releasecall.Census{Slots: []api.Slot{slot}}, h.node.Restrictions.Programs(), h.node.View()
	for name, err := range h.Store.Names(slot) {
		if err != nil {
			return c, err
		} else if releasecall.IsPieceKey(name.Key) {
			c.Pieces = append(c.Pieces, releasecall.DigestOfKey(name.Key))
		}
	}
	program, _ := list.Program(plan.Program)
	order := keysettings.Order{Release: plan.Release, Undo: plan.Undo, IsForKey: plan.Key != ""}
	c.Plan = order.Details(program)
	err := h.each(slot, func(key []byte, s keysettings.Settings) {
		if s.Program != "" {
			count(&c.Counts, s, list, key, view.Hash(key))
		}
		if plan.Program != "" && (plan.Key == "" || plan.Key == api.EncodeKey(key)) {
			s.Decide(program, view.Hash(key), order, nil).AddTo(&c.Plan, key)
		}
		if s.Program != "" && h.node.Restrictions.CheckSuspended(key) == nil {
			someLike(&c, s, s.Next(list, view.Hash(key))).Add(releasecall.SomeKeys{api.EncodeKey(key)})
		}
	})
	return c, err
}

// someLike returns the examples to which a key belongs. next is the release that the key is due for, or 0.
func someLike(c *releasecall.Census, s keysettings.Settings, next int) *releasecall.SomeKeys {
	switch {
	case next == 0:
		return c.SomeUpgraded.Of(s.Program, s.Release())
	case s.AllFailed:
		return c.SomeBroken.Of(s.Program, next)
	default:
		return c.SomeDue.Of(s.Program, next)
	}
}

func count(counts *releasecall.ByRelease[releasecall.Count], s keysettings.Settings, list api.ProgramList, key []byte, hash uint64) {
	counts.Of(s.Program, s.Release()).Add(releasecall.Count{Keys: 1, Pinned: min(s.Pin, 1)})
	if next := s.Next(list, hash); next > 0 {
		counts.Of(s.Program, next).Due++
	}
	for _, release := range s.Needs(list) {
		counts.Of(s.Program, release).Needing++
	}
	program, _ := list.Program(s.Program)
	for _, release := range program.Releases {
		if s.CanReturn(program, release.Number) {
			counts.Of(s.Program, release.Number).Upgraded++
		}
	}
	for _, failed := range s.Failed {
		counts.Of(s.Program, failed.Release).Add(releasecall.Count{Failed: 1, Failures: []releasecall.Failure{{Key: api.EncodeKey(key), FailedStart: failed}}})
	}
}

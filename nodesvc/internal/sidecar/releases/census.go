package releases

import (
	"context"
	"net/http"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// slotsAtOnce is how many slots a census counts at a time. Most of that time, it waits for replicas.
const slotsAtOnce = 16

// serveCensus counts the slots that the node serves, as their replicas confirm. It wakes no key.
func (h *Host) serveCensus(w http.ResponseWriter, r *http.Request) error {
	var (
		slots []api.Slot
		mu    sync.Mutex
		total releasecall.Census
	)
	if err := readJSON(w, r, &slots); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), listWait)
	defer cancel()
	pace.ForEach(ctx, slotsAtOnce, slots, func(slot api.Slot) {
		var counted releasecall.Census
		if h.node.ReadSlot(ctx, slot, func() (err error) { counted, err = h.count(slot); return err }) == nil { // the caller asks again for others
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

func (h *Host) count(slot api.Slot) (releasecall.Census, error) {
	c, list, view := releasecall.Census{Slots: []api.Slot{slot}}, h.node.Programs(), h.node.View()
	for name, err := range h.Store.Names(slot) {
		if err != nil {
			return c, err
		} else if releasecall.IsPieceKey(name.Key) {
			c.Pieces = append(c.Pieces, releasecall.DigestOfKey(name.Key))
		}
	}
	err := h.each(slot, func(key []byte, s settings) {
		if s.Program != "" {
			s.count(&c.Counts, list, key, view.Hash(key))
		}
		if next, some := s.next(list, view.Hash(key)), &c.SomeDue; next > 0 && h.node.CheckSuspended(key) == nil {
			if s.AllFailed {
				some = &c.SomeBroken
			}
			some.Of(s.Program, next).Add(releasecall.SomeKeys{api.EncodeKey(key)})
		}
	})
	return c, err
}

func (s settings) count(counts *releasecall.ByRelease[releasecall.Count], list api.ProgramList, key []byte, hash uint64) {
	counts.Of(s.Program, s.release()).Add(releasecall.Count{Keys: 1, Pinned: min(s.Pin, 1)})
	if next := s.next(list, hash); next > 0 {
		counts.Of(s.Program, next).Due++
	}
	_, former := s.upgradeTo(s.release())
	isNeeded := make(map[int]bool)
	for _, step := range s.Steps {
		isNeeded[step.Release] = false
	}
	isNeeded[s.release()], isNeeded[s.Pin], isNeeded[former] = true, true, true
	delete(isNeeded, 0)
	for release, is := range isNeeded {
		if is {
			counts.Of(s.Program, release).Needing++
		}
		if s.upgradeFor(list, api.Rollback{Program: s.Program, Release: release}).Request != "" {
			counts.Of(s.Program, release).Upgraded++
		}
	}
	for _, failed := range s.Failed {
		counts.Of(s.Program, failed.Release).Add(releasecall.Count{Failed: 1, Failures: []releasecall.Failure{{Key: api.EncodeKey(key), FailedStart: failed}}})
	}
}

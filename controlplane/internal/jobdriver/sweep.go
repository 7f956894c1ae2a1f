package jobdriver

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/internal/pace"
)

// sweepDelay is the time before slots are asked again that could not be swept.
const sweepDelay = 5 * time.Second

// sweep has the nodes delete the marks that are no longer needed, whenever a job has ended or is forgotten. A new leader does so once.
func (c cluster) sweep(ctx context.Context) {
	var (
		request jobcall.Request
		left    map[api.Slot]bool
	)
	for ctx.Err() == nil {
		changed := c.Changed()
		state := c.State()
		next := sweepRequest(state)
		if deletesMore(next, request) {
			left = make(map[api.Slot]bool)
			for slot := range state.Slots.Count() {
				left[api.Slot(slot)] = true
			}
		}
		if request = next; len(left) == 0 {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		before := len(left)
		maps.DeleteFunc(left, func(slot api.Slot, _ bool) bool { return int(slot) >= state.Slots.Count() }) // the cluster was rebuilt
		next.Slots = slices.Sorted(maps.Keys(left))
		for _, result := range c.ask(ctx, jobcall.Sweep, next) {
			if result.Problem == nil {
				delete(left, result.Slot)
			}
		}
		if len(left) == before {
			_ = pace.Sleep(ctx, sweepDelay)
		}
	}
}

func sweepRequest(state *fsm.State) (request jobcall.Request) {
	for _, job := range state.Tenants().Jobs() {
		kept := jobcall.Job{Ref: ForNodes(job).Ref, Since: job.Since}
		if job.Status.HasEnded() && !job.Active {
			kept.Since = job.Pass + 1
		}
		request.Kept, request.Newest = append(request.Kept, kept), job.ID
	}
	return request
}

// deletesMore reports whether a request selects marks that an earlier one has not.
func deletesMore(next, earlier jobcall.Request) bool {
	since := make(map[jobcall.Ref]uint32)
	for _, job := range earlier.Kept {
		since[job.Ref] = job.Since
	}
	for _, job := range next.Kept {
		if job.Since > since[job.Ref] {
			return true
		}
		delete(since, job.Ref)
	}
	return len(since) > 0
}

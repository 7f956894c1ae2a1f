package jobdriver

import (
	"context"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/internal/pace"
)

var errStopping = errors.New("the run stops")

// selectKeys has every slot mark the keys that the job restores, and records that, unless the run stops first. No key is restored before:
// a later selection would take the writes that follow a restore for damage.
func (r *run) selectKeys(ctx context.Context) {
	err := jobcall.ForEverySlot(ctx, len(r.slots), func(slots []api.Slot) []jobcall.Result {
		return r.ask(ctx, jobcall.Select, jobcall.Request{Slots: slots, Job: ForNodes(r.job)})
	}, func(results []jobcall.Result, _ int) error {
		if r.learn(results, true); r.isStopping(ctx) {
			return errStopping
		}
		r.record(ctx)
		return nil
	})
	if err != nil {
		return
	}
	r.job.Listed = r.slots.totals().Remaining
	r.report.IsSelected, r.report.Listed = true, r.job.Listed
	for !r.isStopping(ctx) && !r.record(ctx) {
		_ = pace.Sleep(ctx, retryDelay)
	}
}

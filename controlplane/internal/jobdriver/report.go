package jobdriver

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/internal/pace"
)

// settle waits for the requests in progress, also for those of a former leader, so that the counts are final. It does not wait for slots
// that no node serves.
func (r *run) settle(ctx context.Context) {
	for r.isCounting || r.batchCount > 0 {
		r.await(ctx)
	}
	slots := r.slots.toCount(time.Now().Add(retryDelay))
	for len(slots) > 0 && r.State().Generation == r.generation {
		isSettled := make(map[api.Slot]bool)
		for _, result := range r.ask(ctx, jobcall.Count, jobcall.Request{Slots: slots, Job: ForNodes(r.job)}) {
			r.slots.learn(result, false, time.Now())
			isSettled[result.Slot] = result.Problem == nil || result.Problem.Code != api.CodeConflict
		}
		slots = slices.DeleteFunc(slots, func(slot api.Slot) bool { return isSettled[slot] })
		if len(slots) > 0 && pace.Sleep(ctx, retryDelay) != nil {
			return
		}
	}
}

func (r *run) stop(status api.JobStatus, by api.JobPause, format string, args ...any) {
	r.report.Status, r.report.PausedBy, r.report.Detail = status, by, fmt.Sprintf(format, args...)
}

// end ends the job after a complete round.
func (r *run) end() {
	all := r.counts()
	switch missing := r.job.Listed - all.Succeeded - all.Failed; {
	case missing > 0:
		r.stop(api.JobFailed, "", "%d of the %d listed keys have no result: they were deleted meanwhile, or the list was incomplete", missing, r.job.Listed)
	case all.Succeeded+all.Failed < r.job.Expected:
		r.stop(api.JobFailed, "", "keys that had failed, and were deleted or restored from a backup since: %d; they have not got the request again",
			r.job.Expected-all.Succeeded-all.Failed)
	case all.Failed > 0:
		r.stop(api.JobFailed, "", "")
	default:
		r.stop(api.JobDone, "", "")
	}
}

// counts returns the job's counts. While a slot is not known, they do not fall below those of the previous run.
func (r *run) counts() api.JobCounts {
	all := r.slots.totals()
	if all.Succeeded += r.job.SucceededBefore; all.unknown > 0 {
		all.Succeeded, all.Failed = max(all.Succeeded, r.job.Succeeded), max(all.Failed, r.job.Failed)
		all.Remaining = max(all.Remaining, r.job.Succeeded+r.job.Failed+r.job.Remaining-all.Succeeded-all.Failed)
	}
	return all.JobCounts
}

// record reports whether the replicated state has the progress.
func (r *run) record(ctx context.Context) bool {
	state := r.State()
	if r.report.JobCounts, r.reportedAt = r.counts(), time.Now(); r.report.Status == "" && state.Generation == r.generation {
		r.report.Detail = r.slots.waiting(state, r.reportedAt)
	}
	if r.report != r.reported && r.propose(ctx, r.report) {
		r.reported = r.report
	}
	return r.report == r.reported
}

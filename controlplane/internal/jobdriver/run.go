package jobdriver

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// A batch is a request to run keys of a slot, one after another. A node has at most batchesPerNodeMax of a job at a time.
	// Limit (keys): the keys of one job that a node runs at a time.
	batchesPerNodeMax = 8
	batchKeysMax      = 64
	// burstTime is for how long the keys of a batch last at the job's rate.
	burstTime = 50 * time.Millisecond
	// roundsMax is how often a run looks for keys. Without a limit, constant sign-ups would keep it from ending.
	roundsMax = 5
	// reportInterval is the time between two entries in the Raft log while the counts change.
	reportInterval = 500 * time.Millisecond
	// lookInterval is how often a run looks at its job and its delays while no node responds.
	lookInterval = 50 * time.Millisecond
)

// run drives a job from its start, a resumption or an election until it pauses or ends. Only the goroutine of drive uses its fields.
//
// It works in rounds. A round counts the keys of every slot, and has the slot run them until none remains. So it covers every key that
// existed when it began. The next round finds the keys that were created, replaced or restored meanwhile.
type run struct {
	cluster
	job        tenants.Job // as it was when the run began
	generation uint64
	slots      progress

	answers    chan answer
	isCounting bool                   // a request to count is in progress
	batches    map[ring.NodeIndex]int // in progress, by node
	batchCount int64                  // their sum
	batchKeys  int64                  // how many keys they may run
	nextBatch  time.Time              // by the rate

	report     tenants.JobProgress // the next one; it has a status once the run is to stop
	reported   tenants.JobProgress
	reportedAt time.Time
}

// answer is the end of a request to nodes.
type answer struct {
	slots   []api.Slot
	results []jobcall.Result
	node    ring.NodeIndex // of a batch
	limit   int64          // of a batch; 0: the request has counted
}

func newRun(c cluster, state *fsm.State, job tenants.Job) *run {
	return &run{
		cluster: c, job: job, generation: state.Generation, slots: make(progress, state.Slots.Count()),
		answers: make(chan answer), batches: make(map[ring.NodeIndex]int), report: tenants.JobProgress{ID: job.ID, Token: job.Token, Run: job.Run},
	}
}

// drive returns when no request is in progress.
func (r *run) drive(ctx context.Context) {
	if r.job.Restore != nil && !r.job.IsSelected {
		r.selectKeys(ctx)
	}
	for round, ran := 1, int64(0); !r.isStopping(ctx); round++ {
		began, ranBefore, isComplete := time.Now(), ran, false
		if ran, isComplete = r.round(ctx); !isComplete {
			break
		}
		if !ForNodes(r.job).OnlyMarked {
			r.report.Covered = began.UnixMilli()
		}
		if ran == 0 || round > 2 && ran >= ranBefore || round == roundsMax {
			r.end()
		}
	}
	r.settle(ctx)
	r.report.Stopped = true
	for ctx.Err() == nil && !r.record(ctx) {
		_ = pace.Sleep(ctx, retryDelay)
	}
}

// isStopping reports whether the run must begin no more batches.
func (r *run) isStopping(ctx context.Context) bool {
	state := r.State()
	job, _ := state.Tenants().Job(r.job.ID)
	return ctx.Err() != nil || r.report.Status != "" || job.Status != api.JobRunning || job.Run != r.job.Run || state.Generation != r.generation
}

// round returns how many batches it has begun, and whether all slots are complete.
func (r *run) round(ctx context.Context) (batches int64, isComplete bool) {
	for i := range r.slots {
		r.slots[i].isCounted = false
	}
	for !r.isStopping(ctx) {
		all := r.slots.totals()
		if all.uncounted == 0 && all.Remaining == 0 && r.batchCount == 0 {
			return batches, true
		}
		r.count(ctx)
		for r.beginBatch(ctx, all) {
			batches++
		}
		r.await(ctx)
	}
	return batches, false
}

func (r *run) count(ctx context.Context) {
	if r.isCounting {
		return
	}
	if slots := r.slots.toCount(time.Now()); len(slots) > 0 {
		r.isCounting = true
		r.send(ctx, jobcall.Count, jobcall.Request{Job: ForNodes(r.job)}, answer{slots: slots})
	}
}

// beginBatch begins a batch if the job's limits allow one, and pauses the job if they allow no more. A batch ends at its first failure, so
// with no more batches than keys may fail, the limit of failures is exact.
func (r *run) beginBatch(ctx context.Context, all totals) bool {
	now, state := time.Now(), r.State()
	limit, failures := int64(batchKeysMax), r.job.FailedBefore+r.job.MaxFailures+1-all.Failed
	if r.job.First > 0 {
		limit = min(limit, r.job.First-all.Succeeded-all.Failed-r.batchKeys)
	}
	switch isIdle := r.batchCount == 0; {
	case all.Remaining == 0 || r.isCounting && all.unknown > 0 || r.job.First > 0 && all.uncounted > 0 || state.Generation != r.generation:
		return false
	case isIdle && failures <= 0:
		r.stop(api.JobPaused, api.JobPausedByFailures, "too many keys have failed: the limit is %d", r.job.MaxFailures)
	case isIdle && limit <= 0:
		r.stop(api.JobPaused, api.JobPausedByFirst, "the first keys have had the request")
	}
	if failures <= r.batchCount || limit <= 0 || now.Before(r.nextBatch) {
		return false
	}
	hasRoom := func(node ring.NodeIndex) bool { return r.batches[node] < batchesPerNodeMax }
	slot, found := r.slots.toRun(state, now, hasRoom, r.job.First > 0)
	if !found {
		return false
	}
	if limit = min(limit, r.slots[slot].Remaining); r.slots[slot].begun > 0 {
		limit = 1
	}
	limit = r.pace(limit, now)
	node, request := state.Slots.At(slot).Primary, jobcall.Request{Job: ForNodes(r.job), Limit: int(limit)}
	if r.job.Request != nil {
		request.Job.Request = *r.job.Request
	}
	r.batches[node]++
	r.batchCount, r.batchKeys = r.batchCount+1, r.batchKeys+limit
	r.send(ctx, jobcall.Run, request, answer{slots: []api.Slot{slot}, node: node, limit: limit})
	return true
}

// pace returns how many of some keys the rate allows in a batch, and delays the next one accordingly.
func (r *run) pace(keys int64, now time.Time) int64 {
	if r.job.Rate == 0 {
		return keys
	}
	keys = min(keys, max(1, int64(r.job.Rate*burstTime.Seconds())))
	if now.Sub(r.nextBatch) > burstTime { // a shorter delay is made up for
		r.nextBatch = now
	}
	r.nextBatch = r.nextBatch.Add(time.Duration(float64(keys) / r.job.Rate * float64(time.Second)))
	return keys
}

func (r *run) send(ctx context.Context, verb jobcall.Verb, request jobcall.Request, a answer) {
	request.Slots = a.slots
	for _, slot := range a.slots {
		r.slots[slot].isAsked = true
	}
	go func() {
		a.results = r.ask(ctx, verb, request)
		r.answers <- a
	}()
}

// await waits until an answer has arrived or a delay may have passed, and records the progress from time to time.
func (r *run) await(ctx context.Context) {
	wait := lookInterval
	if until := time.Until(r.nextBatch); until > 0 {
		wait = min(wait, until)
	}
	select {
	case a := <-r.answers:
		r.take(a)
	case <-time.After(wait):
	}
	if ctx.Err() == nil && time.Since(r.reportedAt) >= reportInterval {
		r.record(ctx)
	}
}

func (r *run) take(a answer) {
	if a.limit == 0 {
		r.isCounting = false
	} else {
		r.batches[a.node]--
		r.batchCount, r.batchKeys = r.batchCount-1, r.batchKeys-a.limit
	}
	for _, slot := range a.slots {
		r.slots[slot].isAsked = false
	}
	r.learn(a.results, a.limit > 0)
}

// learn takes results, and stops the run if the nodes cannot do its work.
func (r *run) learn(results []jobcall.Result, areOfBatch bool) {
	for _, result := range results {
		r.slots.learn(result, areOfBatch, time.Now())
		if problem := result.Problem; problem != nil && (problem.Code == api.CodeUnsupported || problem.Code == api.CodeForbidden) {
			r.stop(api.JobPaused, api.JobPausedByError, "%s", problem.Detail)
		}
	}
}

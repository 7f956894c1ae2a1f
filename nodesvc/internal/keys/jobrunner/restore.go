package jobrunner

import (
	"context"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
)

// marksAtOnce is how many keys one record selects.
const marksAtOnce = 1000

// Restorer does the work of jobs with a Restore.
type Restorer interface {
	// Select returns the keys of a slot that the job has to restore, including those that will fail.
	Select(ctx context.Context, job jobcall.Job, slot api.Slot) ([][]byte, api.RestoreCounts, error)
	// Restore restores a key once, however often it is called. It calls Begin first. isRepeated says that an earlier call may have written.
	Restore(ctx context.Context, job jobcall.Job, slot api.Slot, key []byte, isRepeated bool) Outcome
}

var errNoRestore = api.NewProblem(api.CodeInvalid, "the job restores no keys")

func (r *Runner) plan(ctx context.Context, request *jobcall.Request, result *jobcall.Result) (err error) {
	if request.Job.Restore == nil {
		return errNoRestore
	}
	if _, result.Planned, err = r.Restorer.Select(ctx, request.Job, result.Slot); err != nil {
		return err
	}
	return r.Engine.Read(ctx, result.Slot, func() error { return nil }, false) // a former primary would have counted too few
}

// selectKeys marks the keys that a job restores as to do, and counts them.
func (r *Runner) selectKeys(ctx context.Context, request *jobcall.Request, result *jobcall.Result) error {
	if request.Job.Restore == nil {
		return errNoRestore
	}
	keys, _, err := r.Restorer.Select(ctx, request.Job, result.Slot)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(keys, marksAtOnce) {
		marks := make([]alarms.KeyMark, len(some))
		for i, key := range some {
			marks[i] = alarms.KeyMark{Key: key, Status: alarms.MarkToDo, MayCreate: true, Restores: true, IsNew: true}
		}
		if err := r.update(ctx, result.Slot, alarms.SetMarks(alarms.Job(request.Job.Ref), marks)); err != nil {
			return err
		}
	}
	return r.count(ctx, request, result)
}

package jobrunner

import (
	"context"
	"slices"

	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
)

// sweep deletes the marks of jobs that the cluster has forgotten, and all but the failures of those that have ended.
func (r *Runner) sweep(ctx context.Context, request *jobcall.Request, result *jobcall.Result) error {
	var records [][]byte
	err := r.Engine.Read(ctx, result.Slot, func() error {
		jobs, err := r.Store.Jobs(result.Slot)
		for _, job := range jobs {
			sweep := sweepOf(request, job)
			if sweep == (alarms.Sweep{}) {
				continue
			}
			for mark, err := range r.Store.Marks(result.Slot, job, nil) {
				if err != nil {
					return err
				}
				if sweep.Selects(mark.Mark) {
					records = append(records, alarms.SweepMarks(job, sweep))
					break
				}
			}
		}
		return err
	}, true)
	for i := 0; err == nil && i < len(records); i++ {
		err = r.update(ctx, result.Slot, records[i])
	}
	return err
}

func sweepOf(request *jobcall.Request, job alarms.Job) alarms.Sweep {
	i := slices.IndexFunc(request.Kept, func(kept jobcall.Job) bool { return alarms.Job(kept.Ref) == job })
	if i < 0 {
		return alarms.Sweep{All: job.ID <= request.Newest}
	}
	return alarms.Sweep{Before: request.Kept[i].Since}
}

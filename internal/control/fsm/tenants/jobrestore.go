package tenants

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// restoreFailuresMax keeps failures from pausing a job that restores keys: one says nothing about the next key.
const restoreFailuresMax = 1e12

// restore makes a new job one that restores keys.
func (j *Job) restore(t *Txn, asked api.JobRestore) (problem *api.Problem) {
	s := t.state
	if s.archives.Current == nil {
		return api.NewProblem(api.CodeUnsupported, "the cluster has no archive").WithNext("stead archive enable URL")
	}
	if problem := s.parts.Jobs.checkNoRestore(); problem != nil {
		return problem
	}
	work := api.JobRestore{RestoreMoment: asked.RestoreMoment, Planned: asked.Planned}
	if asked.Rollback != nil {
		if work, problem = s.parts.Programs.beginRollback(t, j, asked); problem != nil {
			return problem
		}
	}
	for _, other := range slices.Backward(s.parts.Jobs.Jobs) {
		if work.Undo && work.Rollback == nil && other.Restore != nil && other.Listed > 0 {
			work.Undo, work.Before = false, other.ID.RequestID()
		}
		isUndone := work.Before == other.ID.RequestID()
		switch {
		case isUndone && other.Active:
			return api.NewProblem(api.CodeConflict, "job %d still runs, and would write the restored keys again", other.ID).
				WithNext("stead jobs cancel %d", other.ID)
		case isUndone && work.Began.IsZero():
			work.Began, work.Ended = other.Created, other.Ended
		}
	}
	if work.Undo && work.Rollback == nil {
		return api.NewProblem(api.CodeNotRestorable, "none of the jobs that the cluster remembers has restored keys").
			WithNext("name the job: --before job:NUMBER; stead ring history has its number")
	}
	j.Request, j.Restore, j.MaxFailures = nil, &work, restoreFailuresMax
	return nil
}

// checkNoRestore refuses a second job that restores: both would write the same keys.
func (l *Jobs) checkNoRestore() *api.Problem {
	for _, other := range l.Jobs {
		if other.Restore != nil && (other.Active || !other.Status.HasEnded()) {
			return api.NewProblem(api.CodeConflict, "job %d restores keys, and has not ended", other.ID).
				WithNext("stead jobs wait %[1]d, or stead jobs cancel %[1]d", other.ID)
		}
	}
	return nil
}

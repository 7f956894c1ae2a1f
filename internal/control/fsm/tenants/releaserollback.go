package tenants

import (
	"cmp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

func rollBack(t *Txn, program api.Program, r *api.Release, status api.ReleaseStatus) *api.Problem {
	if !r.CanRun() {
		return wrongStatus(*r)
	}
	if r.Status, r.Was = status, cmp.Or(r.Was, r.Status); t.info.Level >= clusterinfo.LivesLevel {
		r.Former = program.Fallback(r.Number).Number
	}
	return cmp.Or(checkLatest(program, *r), checkHasFormer(program, *r))
}

func reinstate(r *api.Release) {
	r.Status, r.Was, r.Jobs, r.Former, r.Began, r.Ended = r.Was, "", nil, 0, time.Time{}, time.Time{}
}

// beginRollback withdraws the release whose keys a new job restores, and returns the job's work. With Undo, the job undoes all such jobs of
// the release, which stays withdrawn until that has succeeded. Below clusterinfo.LivesLevel, it undoes only the last one, and does not wait.
func (p *Programs) beginRollback(t *Txn, job *Job, asked api.JobRestore) (work api.JobRestore, _ *api.Problem) {
	program, r, problem := p.find(asked.Rollback.Program, asked.Rollback.Release)
	verb, hasLives := "withdraw", t.info.Level >= clusterinfo.LivesLevel
	work = api.JobRestore{Rollback: new(*asked.Rollback), Planned: asked.Planned}
	switch last := len(r.Jobs) - 1; {
	case problem != nil:
	case asked.Rollback.Key != "":
		work.Undo, work.Rollback.Revision, job.Prefix = asked.Undo, p.Revision, asked.Rollback.Key
		return work, nil
	case !asked.Undo:
		problem = rollBack(t, program, &r, api.ReleaseWithdrawn)
		if r.Jobs, r.Ended = append(slices.Clip(r.Jobs), job.ID), (time.Time{}); hasLives && last < 0 {
			r.Began = t.info.Time()
		}
	case last < 0:
		problem = wrongStatus(r)
	default:
		verb, work.Before, problem = "undo a rollback of", r.Jobs[last].RequestID(), checkLatest(program, r)
		if r.Status, work.Began, work.Ended = api.ReleaseWithdrawn, r.Began, r.Ended; !hasLives && last == 0 {
			reinstate(&r)
		} else if !hasLives {
			r.Jobs = r.Jobs[:last]
		}
	}
	if problem != nil {
		return work, problem
	}
	p.put(t, program.Name, r)
	recordRelease(t, verb, program.Name, r.Number)
	work.Rollback.Revision = p.Revision
	return work, nil
}

// endRollback follows each change of a job. It notes the end of a rollback, and reinstates the release of an undo that has succeeded.
func (p *Programs) endRollback(t *Txn, job Job) {
	if job.Active || !job.Status.HasEnded() || job.Restore == nil || job.Restore.Rollback == nil || t.info.Level < clusterinfo.LivesLevel {
		return
	}
	program, r, _ := p.find(job.Restore.Rollback.Program, job.Restore.Rollback.Release)
	undone, _ := api.JobOfRequest(job.Restore.Before)
	switch {
	case slices.Contains(r.Jobs, job.ID) && !r.Began.IsZero():
		r.Ended = t.info.Time()
	case len(r.Jobs) > 0 && r.Jobs[len(r.Jobs)-1] == undone && job.Status == api.JobDone && checkLatest(program, r) == nil:
		reinstate(&r)
		recordRelease(t, string(api.ReinstateRelease), program.Name, r.Number)
	default:
		return
	}
	p.put(t, program.Name, r)
}

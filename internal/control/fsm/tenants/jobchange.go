package tenants

import (
	"cmp"
	"time"

	"github.com/stead-io/stead/api"
)

// JobAction is what an operator does with a job. The values are in the log: never change them.
type JobAction string

// The actions.
const (
	PauseJob  JobAction = "pause"
	ResumeJob JobAction = "resume"
	RetryJob  JobAction = "retry"
	CancelJob JobAction = "cancel"
)

// ChangeJob pauses, resumes, retries or cancels a job. An action whose result the job has already does nothing.
type ChangeJob struct {
	ID api.JobID `json:"id"`
	Do JobAction `json:"do"`
	api.JobOptions
}

func (c ChangeJob) apply(t *Txn) *api.Problem {
	job, problem := t.state.Job(c.ID)
	if problem == nil {
		problem = c.Validate()
	}
	if problem != nil {
		return problem
	}
	verb, was := string(c.Do), job.Status
	switch {
	case c.Do == PauseJob && was == api.JobPaused, c.Do == CancelJob && was == api.JobCancelled,
		c.Do == ResumeJob && was == api.JobRunning && c.JobOptions == (api.JobOptions{}):
		return nil
	case c.Do == PauseJob && was == api.JobRunning:
		job.Status, job.PausedBy, job.Detail = api.JobPaused, api.JobPausedByOperator, ""
	case c.Do == CancelJob && !was.HasEnded():
		job.Status, job.PausedBy, job.Detail, job.Ended = api.JobCancelled, "", "", t.info.Time()
	case c.Do == ResumeJob && !was.HasEnded():
		if was == api.JobPreparing {
			verb = "start"
		}
		job.resume(c.JobOptions)
	case c.Do == RetryJob && (was == api.JobFailed || was == api.JobPaused):
		if problem := t.state.parts.Jobs.checkRetry(job); problem != nil {
			return problem
		}
		job.retry(c.JobOptions)
	default:
		return api.NewProblem(api.CodeJobStatus, "job %d has the status %s", job.ID, was).WithNext("stead jobs show %d", job.ID)
	}
	t.recordJob(verb, job)
	t.state.parts.Jobs.put(job)
	t.state.parts.Programs.endRollback(t, job)
	return nil
}

func (j *Job) resume(options api.JobOptions) {
	if j.PausedBy == api.JobPausedByFirst {
		j.First = 0
	}
	if j.Status == api.JobPaused {
		j.FailedBefore = j.Failed
	}
	j.start(options)
}

func (l *Jobs) checkRetry(job Job) *api.Problem {
	switch {
	case job.Failed == 0:
		return api.NewProblem(api.CodeJobStatus, "no key of job %d has failed", job.ID).WithNext("stead jobs show %d", job.ID)
	case job.Status.HasEnded() && job.Restore != nil:
		return cmp.Or(l.checkNoRestore(), l.checkRoom())
	case job.Status.HasEnded():
		return l.checkRoom()
	default:
		return nil
	}
}

// retry keeps First: a job whose first keys have failed pauses again after them.
func (j *Job) retry(options api.JobOptions) {
	if j.Pass++; j.Status.HasEnded() {
		j.Since, j.SucceededBefore, j.First, j.Ended = j.Pass, j.Succeeded, 0, time.Time{}
		j.Expected = j.Succeeded + j.Failed
	}
	j.Remaining, j.Failed, j.FailedBefore = j.Remaining+j.Failed, 0, 0
	j.start(options)
}

func (j *Job) start(options api.JobOptions) {
	j.set(options)
	j.Run++
	j.Status, j.PausedBy, j.Detail, j.Active = api.JobRunning, "", "", true
}

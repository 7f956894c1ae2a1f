package tenants

import (
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// LostJobsMax is how many jobs a lost cluster may have begun after its snapshot. Its archive has their writes under their numbers.
const LostJobsMax = 100_000

// Job is what the members know of a job. Which keys it has run, and their responses, only the nodes know: so erasing a key needs no change here.
type Job struct {
	api.Job
	Token  uint64       `json:"token"`  // random; it is in the job's marks
	Change api.ChangeID `json:"change"` // that has created it
	// Run is how often the job was resumed or retried. Progress of an earlier run is ignored.
	Run uint64 `json:"run,omitempty"`
	// Pass is how often it was retried, and Since the pass that has begun after its last end. The nodes delete the marks of keys that have
	// succeeded when a job ends, so SucceededBefore keeps their number.
	Pass            uint32 `json:"pass,omitempty"`
	Since           uint32 `json:"since,omitempty"`
	SucceededBefore int64  `json:"succeeded_before,omitempty"`
	// Expected is how many keys had a result when that pass began. If fewer have one at its end, marks were lost.
	Expected int64 `json:"expected,omitempty"`
	// FailedBefore is how many keys had failed when it was resumed. They do not count against MaxFailures.
	FailedBefore int64 `json:"failed_before,omitempty"`
	// IsSelected says that the nodes have marked all keys of a job with a Restore. Listed is their number.
	IsSelected bool `json:"selected,omitempty"`
}

// Jobs is the part with the jobs that the cluster remembers.
type Jobs struct {
	Newest api.JobID `json:"newest"`
	Jobs   []Job     `json:"jobs"` // the oldest first
}

func (*Jobs) check() error { return nil }

// restore keeps the cluster's own jobs. If the members that knew the last ones are gone, it skips their numbers.
func (l *Jobs) restore(t *Txn, from View, hasNewMembers bool) {
	if t.before.info.Cluster != from.info.Cluster || hasNewMembers {
		l.rebuild(t, from)
	}
}

// rebuild makes sure that no new job gets the number of one that the lost cluster has run.
func (l *Jobs) rebuild(t *Txn, lost View) {
	if t.info.Level >= clusterinfo.RecoveryLevel {
		newest := max(l.Newest, lost.parts.Jobs.Newest)
		l.Newest = (newest + 2*LostJobsMax - 1) / LostJobsMax * LostJobsMax
	}
}

func (l *Jobs) redact() { l.Jobs = nil }

func (l *Jobs) needsArchiving(before View) bool { return l.Newest != before.parts.Jobs.Newest }

// Jobs returns the jobs that the cluster remembers, the oldest first. The caller must not change them.
func (v View) Jobs() []Job { return v.parts.Jobs.Jobs }

// Job returns a job.
func (v View) Job(id api.JobID) (Job, *api.Problem) {
	i := slices.IndexFunc(v.parts.Jobs.Jobs, func(job Job) bool { return job.ID == id })
	if i < 0 {
		return Job{}, api.NewProblem(api.CodeJobUnknown, "there is no job %d; the cluster remembers the last %d", id, api.JobsKeptMax).WithNext("list them: stead jobs")
	}
	return v.parts.Jobs.Jobs[i], nil
}

func (l *Jobs) put(job Job) {
	jobs := slices.Clone(l.Jobs)
	jobs[slices.IndexFunc(jobs, func(other Job) bool { return other.ID == job.ID })] = job
	l.Jobs = jobs
}

// recordJob adds an entry to the history. Readers see it, so it has neither the job's request nor a key.
func (t *Txn) recordJob(verb string, job Job) {
	change := t.changes.Add("job", "", api.ChangeDone)
	if change.Words = fmt.Sprintf("%s job %d", verb, job.ID); job.Restore != nil {
		change.Words += ", which restores keys"
	}
	if job.JobCounts != (api.JobCounts{}) {
		change.Detail = fmt.Sprintf("%s; keys: %d succeeded, %d failed, %d remaining", job.Status, job.Succeeded, job.Failed, job.Remaining)
	}
}

func (l *Jobs) checkRoom() *api.Problem {
	unfinished := 0
	for _, job := range l.Jobs {
		unfinished += countIf(!job.Status.HasEnded())
	}
	if unfinished >= api.JobsUnfinishedMax {
		return api.NewProblem(api.CodeTooManyJobs, "%d jobs have not ended", unfinished).WithNext("list them: stead jobs; end one: stead jobs cancel ID")
	}
	return nil
}

// CreateJob adds a job. It runs at once, unless it has a list.
type CreateJob struct {
	api.NewJob
	Token uint64 `json:"token"`
}

func (c CreateJob) apply(t *Txn) *api.Problem {
	if !t.info.HandsOver() {
		return api.NewProblem(api.CodeUnsupported, "jobs need a cluster whose slots move with their state, not state %s", t.info.Settings.State)
	}
	list := &t.state.parts.Jobs
	for _, problem := range []*api.Problem{c.Validate(), list.checkRoom(), AllowKeyRecords{}.apply(t)} {
		if problem != nil {
			return problem
		}
	}
	list.Newest++
	job := Job{Token: c.Token, Job: api.Job{
		ID: list.Newest, Status: api.JobRunning, Active: true, Request: &c.Request, Prefix: c.Prefix, Listed: c.Listed, First: c.First,
		MaxFailures: api.JobMaxFailures, Actor: t.changes.Actor, Created: t.info.Time(),
	}}
	if c.Restore != nil {
		if problem := job.restore(t, *c.Restore); problem != nil {
			return problem
		}
	}
	job.set(c.JobOptions)
	verb := "start"
	if c.Listed > 0 {
		job.Status, job.Active, verb = api.JobPreparing, false, "prepare"
	}
	t.recordJob(verb, job)
	job.Change, job.Remaining = t.changes.Result, c.Listed
	list.Jobs = append(slices.Clone(list.Jobs), job)
	if i := slices.IndexFunc(list.Jobs, func(job Job) bool { return job.Status.HasEnded() }); i >= 0 && len(list.Jobs) > api.JobsKeptMax {
		list.Jobs = slices.Delete(list.Jobs, i, i+1)
	}
	return nil
}

func (j *Job) set(options api.JobOptions) {
	if options.Rate != nil {
		j.Rate = *options.Rate
	}
	if options.MaxFailures != nil {
		j.MaxFailures = *options.MaxFailures
	}
}

// JobProgress is the leader's report of a job that is active.
type JobProgress struct {
	ID    api.JobID `json:"id"`
	Token uint64    `json:"token"`
	Run   uint64    `json:"run"`
	api.JobCounts
	Detail  string `json:"detail,omitempty"`
	Covered int64  `json:"covered,omitempty"` // in milliseconds; 0: as it was
	// IsSelected and Listed are those of the job, once it has selected its keys.
	IsSelected bool  `json:"selected,omitempty"`
	Listed     int64 `json:"listed,omitempty"`
	// Stopped says that no request is in progress. A job that still has the status running gets Status and PausedBy.
	Stopped  bool          `json:"stopped,omitempty"`
	Status   api.JobStatus `json:"status,omitempty"`
	PausedBy api.JobPause  `json:"paused_by,omitempty"`
}

func (c JobProgress) apply(t *Txn) *api.Problem {
	job, problem := t.state.Job(c.ID)
	if problem != nil || job.Token != c.Token || job.Run != c.Run || !job.Active {
		return nil // the report is out of date
	}
	if job.JobCounts = c.JobCounts; c.IsSelected {
		job.IsSelected, job.Listed = true, c.Listed
	}
	if c.Covered != 0 {
		job.Covered = time.UnixMilli(c.Covered).UTC()
	}
	isRunning := job.Status == api.JobRunning
	if isRunning {
		job.Detail = c.Detail
	}
	switch {
	case c.Stopped && !isRunning:
		job.Active = false
	case c.Stopped && c.Status == api.JobPaused:
		job.Active, job.Status, job.PausedBy = false, c.Status, c.PausedBy
		t.recordJob("pause", job)
	case c.Stopped && c.Status.HasEnded():
		job.Active, job.Status, job.Ended = false, c.Status, t.info.Time()
		t.recordJob("end", job)
	}
	t.state.parts.Programs.endRollback(t, job)
	t.state.parts.Jobs.put(job)
	return nil
}

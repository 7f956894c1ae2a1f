package archiving

import (
	"context"
	"io"
	"iter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/jobcall"
	"github.com/stead-io/stead/nodesvc/archiving/internal/keypast"
	"github.com/stead-io/stead/nodesvc/internal/keyops"
)

// Rollbacks is what a job that rolls a release back needs to know of keys. A sidecar that takes releases has one.
type Rollbacks interface {
	// Await returns nil if no further key of this node can be upgraded to the release. For a plan, which has no revision, it returns nil.
	Await(context.Context, api.Rollback) error
	// Upgrades returns what the rollback undoes in a slot, and counts the program's other keys.
	Upgrades(api.Slot, api.Rollback) ([]Upgrade, api.RestoreCounts, error)
	// Request returns Upgrade.Request for one key, or "" if there is nothing to undo.
	Request(slot api.Slot, key []byte, rollback api.Rollback) (string, error)
	// Install is that of nodesvc.Keyed, but the key keeps its present variables and secret.
	Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error]
}

// Upgrade is the change with which a key has begun to run a release.
type Upgrade struct {
	Key     []byte
	Request string // its id in the archive
	Time    time.Time
}

var errNoUpgrade = api.NewProblem(api.CodeNotRestorable, "the archive does not have the key's upgrade, so the key keeps its release and its data")

// undoesUpgrades reports whether a job is a rollback. One that undoes a rollback has the same moment for all keys, like any other job.
func undoesUpgrades(job jobcall.Job) bool {
	return job.Restore.Rollback != nil && job.Restore.Before == ""
}

// awaitRollback comes before the archive is read for a job, so that the reading has all upgrades.
func (j jobRestorer) awaitRollback(ctx context.Context, job jobcall.Job) error {
	switch {
	case job.Restore.Rollback != nil && j.agent.Rollbacks == nil:
		return api.NewProblem(api.CodeUnsupported, "the node takes no releases")
	case undoesUpgrades(job):
		return j.agent.Rollbacks.Await(ctx, *job.Restore.Rollback)
	}
	return nil
}

// selectUpgraded is Select for a rollback.
func (j jobRestorer) selectUpgraded(ctx context.Context, rollback api.Rollback, slot api.Slot, reading *jobReading) (keys [][]byte, _ api.RestoreCounts, _ error) {
	upgrades, counts, err := j.agent.Rollbacks.Upgrades(slot, rollback)
	for _, upgrade := range upgrades {
		keys = append(keys, upgrade.Key)
		choice, refusal := reading.chain.Key(slot, upgrade.Key).Choose(ctx, api.RestoreMoment{Before: upgrade.Request}, "")
		switch {
		case refusal == nil:
			counts.Add(api.RestoreCounts{Changed: 1, Undone: int64(choice.Undone.Changes - 1)})
		case upgrade.Time.After(reading.began): // during a plan
			counts.Changed++
		case keypast.ProblemOf(refusal).Code == api.CodeStorageFailed && !isLost(refusal):
			return nil, counts, reading.failure(refusal)
		default:
			counts.Add(api.RestoreCounts{Refused: 1, Refusal: errNoUpgrade.Detail})
		}
	}
	return keys, counts, err
}

// momentOf returns the moment to which a job returns a key. It is zero if a rollback has nothing to undo.
func (j jobRestorer) momentOf(job jobcall.Job, slot api.Slot, key []byte) (moment api.JobRestore, err error) {
	if !undoesUpgrades(job) {
		return *job.Restore, nil
	}
	moment.Before, err = j.agent.Rollbacks.Request(slot, key, *job.Restore.Rollback)
	return moment, err
}

// rolledBack is the service of a key that a rollback restores, or a job that undoes one.
type rolledBack struct {
	keyops.Service
	restorer jobRestorer
	job      jobcall.Job
	moment   api.JobRestore
}

// Install runs with the key locked.
func (r rolledBack) Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error] {
	now, err := r.restorer.momentOf(r.job, slot, key)
	if err == nil && now.Before != r.moment.Before {
		err = api.NewProblem(api.CodePrecondition, "the key was pinned or replaced during its rollback")
	}
	if err != nil {
		return func(yield func([]byte, error) bool) { yield(nil, err) }
	}
	return r.restorer.agent.Rollbacks.Install(slot, key, image)
}

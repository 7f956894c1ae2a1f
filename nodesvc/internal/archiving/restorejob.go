package archiving

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/archiving/keypast"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/jobrunner"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// jobRestorer does the work of jobs that restore keys. It implements jobrunner.Restorer.
type jobRestorer struct{ *keyRestorer }

// JobRestorer returns what does the work of jobs that restore keys.
func (a *Agent) JobRestorer() jobrunner.Restorer { return jobRestorer{newKeyRestorer(a)} }

// begin returns what the work on a slot needs. The caller releases the reading.
func (j jobRestorer) begin(ctx context.Context, job jobcall.Job, slot api.Slot, isTooOld func(*jobReading) bool) (restoring, *jobReading, error) {
	if !j.agent.Node.IsRegistered() { // "the cluster has no archive" would pause the job
		return restoring{}, nil, endpoint.NotRegistered()
	}
	work, err := j.newRestoring()
	if err == nil {
		err = j.awaitRollback(ctx, job)
	}
	if err != nil {
		return work, nil, err
	}
	reading, err := j.agent.readings.get(ctx, j.agent, work.ordered, job, slot, isTooOld)
	if err == nil {
		work.report, work.pool = new(keyops.Report), reading.pool
	}
	return work, reading, err
}

// Select implements jobrunner.Restorer.
func (j jobRestorer) Select(ctx context.Context, job jobcall.Job, slot api.Slot) (keys [][]byte, counts api.RestoreCounts, err error) {
	if view := j.agent.Node.View(); job.Restore.Rollback != nil && len(job.Prefix) > 0 && view != nil && view.Slot(job.Prefix) != slot {
		return nil, counts, nil // the rollback of one key does not need the archive of other slots
	}
	work, reading, err := j.begin(ctx, job, slot, func(r *jobReading) bool { return !r.isOfEpoch(slot) })
	if err != nil {
		return nil, counts, err
	}
	defer reading.release()
	if job.Restore.Rollback != nil {
		return newRollback(work, job, slot, reading).selectKeys(ctx)
	}
	erased, err := j.agent.erasedIn(ctx, slot)
	if err != nil {
		return nil, counts, err
	}
	for key, err := range reading.chain.Keys(ctx, slot, *job.Restore) {
		if err != nil {
			return nil, counts, reading.failure(err)
		} else if !bytes.HasPrefix(key, job.Prefix) || j.agent.Restrictions.IsReserved(key) {
			continue
		}
		past := reading.chain.Key(slot, key).WithErasure(erased.of(key))
		selected, refusal := past.Select(ctx, *job.Restore)
		if refusal != nil && keypast.ProblemOf(refusal).Code != api.CodeNotRestorable && !isLost(refusal) {
			return nil, counts, reading.failure(refusal)
		}
		_, err = work.service.Key(slot, key)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, counts, err
		}
		hasState := err == nil
		if hasState && selected.MayBeReplaced && !selected.IsDeletedSince && j.agent.Keys.Settings != nil {
			selected.IsDeletedSince = work.mayBeOtherLife(ctx, key, past, selected.Point)
		}
		counts.Add(countOf(selected, refusal, hasState))
		if refusal != nil || selected.Fate == keypast.Changed {
			keys = append(keys, key)
		}
	}
	return keys, counts, nil
}

// isLost reports whether an error is about an object that no later attempt can read. The archiver may just have replaced a missing one.
func isLost(err error) bool { return errors.Is(err, archive.ErrDamaged) }

// countOf counts one key. One that stays counts only if it has state.
func countOf(selected keypast.Selection, refusal error, hasState bool) (c api.RestoreCounts) {
	switch {
	case refusal != nil:
		c.Refused, c.Refusal = 1, keypast.ProblemOf(refusal).Detail
	case selected.Fate == keypast.Erased:
		c.Erased = 1
	case selected.Fate == keypast.Changed && hasState && selected.WasAbsent:
		c.Changed, c.Removed = 1, 1
	case selected.Fate == keypast.Changed && !hasState && !selected.WasAbsent:
		c.Changed, c.Deleted = 1, 1
	case selected.Fate == keypast.Changed && selected.IsDeletedSince && hasState:
		c.Changed, c.Reused = 1, 1
	case selected.Fate == keypast.Changed:
		c.Changed = 1
	case hasState && selected.Fate == keypast.Later:
		c.Later = 1
	case hasState:
		c.Unchanged = 1
	}
	return c
}

// Restore implements jobrunner.Restorer.
func (j jobRestorer) Restore(ctx context.Context, job jobcall.Job, slot api.Slot, key []byte, isRepeated bool) jobrunner.Outcome {
	var err error
	if isRepeated { // the key stays locked while a record of an earlier attempt is on its way
		err = j.agent.Node.UpdateParts(ctx, key, func(func([]byte, error) bool) {})
	}
	if err == nil {
		err = j.restore(ctx, job, slot, key, isRepeated)
	}
	if errors.Is(err, errOutdated) {
		err = j.restore(ctx, job, slot, key, true)
	}
	return outcomeOf(err)
}

// errOutdated says that a reading may lack the changes for which another node has selected a key.
var errOutdated = errors.New("the reading of the archive is too old")

// restore restores a key, unless an earlier attempt has. With isCurrent, it reads all that such an attempt can have written.
func (j jobRestorer) restore(ctx context.Context, job jobcall.Job, slot api.Slot, key []byte, isCurrent bool) error {
	now, wasTried := time.Now(), j.agent.readings.hasTried(job, key)
	work, reading, err := j.begin(ctx, job, slot, func(r *jobReading) bool {
		return wasTried && r.began.Before(now) || isCurrent && !r.isOfEpoch(slot)
	})
	if err != nil {
		return err
	}
	defer reading.release()
	r, moment := &keyRestore{restoring: work, source: key, target: key, slot: slot, job: job.ID, planned: job.Restore.Planned}, *job.Restore
	defer r.release()
	if job.Restore.Rollback != nil {
		if r.rollback, err = newRollback(work, job, slot, reading).forKey(ctx, key); err != nil || !r.rollback.Concerns() {
			return err
		}
		moment = api.JobRestore{Before: r.rollback.Before}
	}
	selected, err := reading.chain.Key(slot, key).Select(ctx, moment)
	switch {
	case err != nil:
		return reading.refusal(err)
	case selected.Fate == keypast.Erased:
		return keypast.ProblemOf(archive.ErrErased)
	case selected.Fate != keypast.Changed && !isCurrent:
		return errOutdated
	case selected.Fate != keypast.Changed && r.rollback != nil:
		return api.NewProblem(api.CodeNotRestorable, "%s", api.StaysUnarchived.Text())
	case selected.Fate != keypast.Changed:
		return nil
	}
	r.asked.Point, r.result.ID = selected.Point, work.restoreID(key, strconv.FormatUint(job.Token, 10))
	if err := r.foldParts(ctx, reading.chain, nil); err != nil {
		return reading.refusal(err)
	}
	r.asked.Deletes = !r.state.exists
	return r.apply(ctx, func(ctx context.Context) (isDone bool, err error) {
		if isDone, err = r.needsNothing(ctx, selected.IsUndo || selected.WasAbsent); isDone || err != nil {
			return isDone, err
		}
		j.agent.readings.noteTried(job, key)
		return false, nil
	})
}

// needsNothing reports whether the key of a job has the state of the moment, has had it, or was made later. mayDelete says that the plan has
// announced a deletion.
func (r *keyRestore) needsNothing(ctx context.Context, mayDelete bool) (_ bool, err error) {
	if err := jobrunner.Begin(ctx); err != nil {
		return false, err
	}
	var hasState bool
	if r.seen, hasState, err = r.present(ctx, r.target, true); err != nil {
		return false, err
	}
	if isLater := r.asked.Deletes && hasState && !mayDelete; isLater || r.seen == r.state.digest+noDigests+r.scheduled.digest {
		r.asked.Deletes = r.asked.Deletes && !isLater // other jobs must not forget a key that stays
		return true, r.agent.Node.Read(ctx, r.target, func() error { return nil })
	}
	earlier, err := r.past.AttemptsOfJob(ctx, r.job)
	if err != nil || earlier.After == "" {
		return false, err
	}
	return r.tookEffect(ctx, r.past, earlier)
}

// outcomeOf says what the error of a restore means for its key.
func outcomeOf(err error) jobrunner.Outcome {
	if err == nil {
		return jobrunner.Outcome{Is: jobrunner.Succeeded}
	}
	problem := endpoint.ProblemOf(err)
	outcome := jobrunner.Outcome{Is: jobrunner.Failed, Code: problem.Code, Response: cmp.Or(problem.Detail, problem.Error())}
	switch code := problem.Code; {
	case errors.Is(err, errArchiveBehind), code == api.CodeUnsupported:
		outcome.Is, outcome.Code = jobrunner.Refused, api.CodeNotRestorable
	case code == api.CodeOutcomeUnknown, code == api.CodeOwnerTimeout, code == api.CodeStorageFailed, code == api.CodeInternal:
		outcome.Is = jobrunner.Broken
	case problem.Retryable() && code != api.CodeKeyFull:
		outcome.Is = jobrunner.Refused
	}
	return outcome
}

package archiving

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/archiving/keypast"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// keyRestore is one attempt to restore a key. It gets the whole images first: only the installation makes the target's requests wait.
type keyRestore struct {
	restoring
	asked          keychange.Restore
	source, target []byte
	slot           api.Slot     // of target
	job            api.JobID    // that restores the key; 0: an operator does
	past           keypast.Key  // of source
	planned        time.Time    // when the job's plan was made; may be zero
	rollback       *keyRollback // nil unless the job is one

	state, scheduled *foldedPart // scheduled is nil if the target keeps its alarms
	seen             string      // the target's digests, up to which result.Late counts
	result           api.Restored
	former, restored api.Life // of the target, and in the image; empty: there is no state
}

func (k *keyRestorer) serveRestore(w http.ResponseWriter, r *http.Request) (err error) {
	attempt := new(keyRestore)
	if attempt.restoring, err = k.begin(w, r, &attempt.asked); err != nil {
		return err
	}
	var problem *api.Problem
	if attempt.source, attempt.target, problem = attempt.asked.Keys(); problem != nil {
		return problem
	}
	if !attempt.ordered.key.ForRestores(k.agent.Node.View().Settings).IsRestoreID(attempt.target, attempt.asked.ID) {
		return api.NewProblem(api.CodeInvalid, "it is not from a plan for this key").InField("id")
	}
	attempt.slot = k.agent.Node.View().Slot(attempt.target)
	if err := k.agent.Node.Read(r.Context(), attempt.target, func() error { return nil }); err != nil {
		return err
	}
	if _, isRunning := k.running.LoadOrStore(attempt.asked.ID, true); isRunning {
		return api.NewProblem(api.CodeOutcomeUnknown, "another attempt at the restore has not ended")
	}
	defer k.running.Delete(attempt.asked.ID)
	attempt.respond(r.Context(), w, attempt.run)
	return nil
}

func (r *keyRestore) run(ctx context.Context) (any, error) {
	defer r.release()
	r.result = api.Restored{Key: r.asked.Key, As: r.asked.As, ID: r.asked.ID, Deleted: r.asked.Deletes}
	if err := r.prepare(ctx); err != nil {
		return nil, keypast.ProblemOf(err)
	}
	return &r.result, r.apply(ctx, r.lookBack)
}

// apply installs the images, unless the key was erased, or isDone says that it need not.
func (r *keyRestore) apply(ctx context.Context, isDone func(context.Context) (bool, error)) error {
	if r.opened.Alarms != nil { // an alarm that is being sent belongs to the former state; a deletion waits here too
		r.report.Begin("waiting for an alarm", 0)
		release, err := r.opened.Alarms.Runner.HoldKey(ctx, r.slot, r.target)
		if err != nil {
			return err
		}
		defer release()
	}
	past, err := r.withErasure(ctx, r.past, r.source)
	if err != nil {
		return err
	} else if err := past.CheckErased(ctx, r.asked.Point); err != nil {
		return keypast.ProblemOf(err)
	}
	if done, err := isDone(ctx); err != nil {
		return err
	} else if done {
		return cmp.Or(r.finish(ctx), r.beginLife(ctx))
	}
	if err := r.checkFits(r.target, r.state.bytes); err != nil {
		return errors.Join(err, keyops.ErrFinal)
	}
	r.report.Begin("writing", r.state.image.Size())
	err = r.agent.Keys.Around(ctx, r.target, r.asked.Deletes, r.change)
	if err == nil || r.former != "" && api.CodeOf(err) != api.CodeOutcomeUnknown { // after a failure, the former life goes on
		err = cmp.Or(err, r.beginLife(ctx))
	}
	return err
}

func (r *keyRestore) release() {
	r.state.release()
	r.scheduled.release()
}

// prepare gets the images. If the plan's reading of the archive does not do, it reads again.
func (r *keyRestore) prepare(ctx context.Context) error {
	r.report.Begin("reading the archive", 0)
	chain, state, err := r.agent.planned.take(ctx, r.ordered, r.source)
	if err != nil {
		return err
	}
	if r.foldParts(ctx, chain, state) != nil {
		r.release()
		if chain, err = newKeySet(r.source).read(ctx, r.ordered); err != nil {
			return err
		}
		if err := r.foldParts(ctx, chain, nil); err != nil {
			return err
		}
	}
	if r.state.exists == r.asked.Deletes || r.asked.Deletes && r.asked.As != "" {
		return api.NewProblem(api.CodeNotRestorable, "the archive does not have what the plan says").WithNext("plan the restore again")
	}
	r.result.Bytes = r.state.bytes
	return nil
}

// foldParts folds the state, unless planned has it, and the alarms.
func (r *keyRestore) foldParts(ctx context.Context, chain *keypast.Chain, planned *foldedPart) (err error) {
	r.past = chain.Key(r.agent.Node.View().Slot(r.source), r.source)
	if r.state = planned; planned == nil || planned.point != r.asked.Point {
		r.state, err = r.fold(ctx, r.past, r.asked.Point, archive.State)
	}
	if err != nil || r.asked.As != "" || r.opened.Alarms == nil {
		return err
	}
	if r.scheduled, err = r.fold(ctx, r.past, r.asked.Point, archive.Alarms); err == nil {
		r.result.Alarms, err = r.scheduled.countAlarms()
	}
	return err
}

// lookBack finds out what has happened to the target since the plan, and whether an earlier attempt has taken effect. No replica remembers
// attempts, but the archive has their records.
func (r *keyRestore) lookBack(ctx context.Context) (isDone bool, err error) {
	if r.asked.IsRepeated { // the key stays locked while a record of an earlier attempt is on its way
		err = r.agent.Node.UpdateParts(ctx, r.target, func(func([]byte, error) bool) {})
	}
	if err == nil {
		r.seen, _, err = r.present(ctx, r.target, r.asked.As == "")
	}
	if err != nil || r.seen == r.asked.Digest && !r.asked.IsRepeated {
		return false, err
	}
	r.report.Begin("looking for changes since the plan", 0)
	past, behind, err := r.readNow(ctx, r.target)
	if err == nil && behind != "" {
		err = errors.New(behind)
	}
	if err == nil {
		isDone, err = r.judgeAttempts(ctx, past)
	}
	switch {
	case err == nil:
		return isDone, nil
	case r.asked.IsRepeated:
		problem := api.NewProblem(api.CodeOutcomeUnknown, "the restore was interrupted, and it is not known whether it took effect: %v", err)
		return false, errors.Join(problem.WithNext("look at the key, and at: stead archive history KEY"), keyops.ErrFinal)
	default:
		problem := api.NewProblem(api.CodeNotRestorable, "the key was written after the plan, and those writes would be lost for good: %v", err)
		if r.result.Late = new(api.ChangeCount); r.asked.Head == "" { // the plan has said that nothing can be undone
			return false, nil
		}
		return false, problem.WithNext("plan the restore again")
	}
}

// judgeAttempts replays the records of earlier attempts. If others have written after one that had no effect, this one takes another id:
// undoing it then keeps their writes.
func (r *keyRestore) judgeAttempts(ctx context.Context, past keypast.Key) (isDone bool, err error) {
	for {
		earlier, err := past.Attempts(ctx, r.asked.Head, r.result.ID)
		if err == nil && earlier.After != "" {
			isDone, err = r.tookEffect(ctx, past, earlier)
		}
		if earlier.Late.Changes > 0 {
			r.result.Late = &earlier.Late
		}
		if err != nil || isDone || !earlier.IsOvertaken {
			return isDone, err
		}
		r.result.ID = r.restoreID(r.target, r.result.ID)
	}
}

// tookEffect relies on Keyed.Install: without the last record, the others change nothing.
func (r *keyRestore) tookEffect(ctx context.Context, past keypast.Key, earlier keypast.Attempts) (bool, error) {
	after, err := r.fold(ctx, past, earlier.After, archive.State)
	if after.release(); err != nil || after.digest == r.state.digest {
		return err == nil, err
	}
	before, err := r.fold(ctx, past, earlier.Before, archive.State)
	before.release()
	return err == nil && before.digest != after.digest, err
}

// change installs the alarms before the state. They are paused, so if the node ends in between, none is sent to the wrong state. A
// rollback pauses only those that may have been sent, but its job installs them again.
func (r *keyRestore) change(held, ctx context.Context, mayApply func()) error {
	install, err := r.checkLives(held)
	if err = cmp.Or(err, r.noteLate(held)); err == nil {
		err = r.endLife(ctx)
	}
	if err != nil {
		return err
	}
	ctx = keyops.WithRequestID(ctx, r.requests()...)
	if err := r.installAlarms(ctx, mayApply); err != nil {
		return err
	}
	err = r.agent.Keys.Install(ctx, r.target, func(yield func([]byte, error) bool) {
		if err := r.checkLocked(held); err != nil {
			yield(nil, err)
			return
		}
		image := r.state.reader()
		if image != nil {
			image = bufio.NewReaderSize(io.TeeReader(image, io.MultiWriter(keyops.UntilDone{Context: held}, r.report)), keyops.ImageBufferSize)
		}
		install(image)(yield)
	}, mayApply)
	if err != nil {
		return err
	}
	return r.finish(ctx)
}

// noteLate notes if the target's alarms have changed since lookBack, and leaves only the digest of its state in seen.
func (r *keyRestore) noteLate(held context.Context) error {
	ofState, ofAlarms, _ := strings.Cut(r.seen, noDigests)
	if r.seen = ofState; r.scheduled == nil {
		return nil
	}
	now, err := keyops.DigestOf(held, func() (replication.View, error) { return r.opened.Alarms.Store.ViewKey(r.slot, r.target) })
	if now != ofAlarms {
		r.result.Late = cmp.Or(r.result.Late, new(api.ChangeCount))
	}
	if now == "" && !r.scheduled.exists {
		r.scheduled = nil // there are none to replace
	}
	return err
}

func (r *keyRestore) installAlarms(ctx context.Context, mayApply func()) error {
	if r.scheduled == nil {
		return nil
	}
	records := alarms.InstallPaused(r.target, r.scheduled.reader()) // they may have been sent since
	if r.rollback != nil {
		records = alarms.InstallPausingPast(r.target, r.scheduled.reader(), time.Now())
	}
	for record, err := range records {
		if err == nil {
			_, err = r.agent.Keys.UpdateAlarms(ctx, r.target, record)
		}
		if err != nil {
			return err
		}
		mayApply()
	}
	return nil
}

// checkLocked runs with the target locked. It refuses a target that must not be replaced, and notes if it was written since lookBack.
func (r *keyRestore) checkLocked(held context.Context) error {
	now, err := keyops.DigestOf(held, func() (replication.View, error) { return r.service.ViewKey(r.slot, r.target) })
	switch {
	case err != nil:
		return err
	case now != "" && r.asked.As != "" && !r.asked.Replace:
		return keyops.TargetExists("as")
	case now != r.seen:
		r.result.Late = cmp.Or(r.result.Late, new(api.ChangeCount))
	}
	return nil
}

// finish has jobs run the key again, or forget it.
func (r *keyRestore) finish(ctx context.Context) error {
	if r.asked.Deletes {
		return r.opened.DeleteMarks(ctx, r.slot, r.target, r.job)
	}
	return r.opened.ResetMarks(ctx, r.slot, r.target)
}

package perkey

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
)

var errCrashed = errors.New("the key's program has ended")

// cutter is what an activation knows about its cuts. Responses that wait at the same time share one.
type cutter struct {
	begun    atomic.Uint64 // cuts
	commits  atomic.Uint64 // that have replicated something, or may have
	failure  atomic.Pointer[failure]
	awaiting atomic.Int64 // calls of settle
	purposes purposes

	// activation.cutting guards these.
	last     outcome // of the cut that has begun last
	isClosed bool    // the directory is
}

type outcome struct {
	isReplicated bool
	err          error
}

// failure says why the program is killed, and what it has written since the last cut is undone.
type failure struct {
	error
	isTold bool // a request that may have made these writes gets the error
}

// kind may be called on nil.
func (f *failure) kind() decide.Failure {
	switch {
	case f == nil:
		return decide.NoFailure
	case errors.Is(f.error, errCrashed):
		return decide.CrashFailure
	default:
		return decide.OtherFailure
	}
}

// fail kills the program, unless the activation has failed before.
func (a *activation) fail(err error, isTold bool) {
	if a.failure.CompareAndSwap(nil, &failure{err, isTold}) && a.program != nil {
		a.program.Signal(syscall.SIGKILL)
	}
	a.stop()
}

// settle returns when a cut has ended that began after the call. isAnswering says that the caller can tell a client of an error.
func (a *activation) settle(isAnswering bool) (isReplicated bool, err error) {
	a.awaiting.Add(1)
	defer a.awaiting.Add(-1)
	before := a.begun.Load()
	a.cutting.Lock()
	defer a.cutting.Unlock()
	if a.begun.Load() == before && !a.isClosed {
		a.cutWhileRunning(isAnswering, false)
	}
	if failed := a.failure.Load(); failed != nil && (a.last.err != nil || a.isClosed) {
		return false, failed.error
	}
	return a.last.isReplicated && a.begun.Load() != before, a.last.err
}

// recheck finds the damage that a write would hide. It leaves a key alone that is being replicated.
func (a *activation) recheck() {
	if a.cutting.TryLock() {
		defer a.cutting.Unlock()
		if !a.isClosed && a.dir.Recheck() {
			a.cutWhileRunning(false, false)
		}
	}
}

// cutWhileRunning makes a cut, and acts on its error. activation.cutting is locked.
func (a *activation) cutWhileRunning(isAnswering, isFirst bool) {
	a.begun.Add(1)
	switch failed := a.failure.Load(); {
	case failed != nil:
		a.last = outcome{err: failed.error}
		return
	case a.program.Cause() != nil || a.program.HasDied():
		a.last = outcome{err: keydir.ErrEnded}
	default:
		unanswered := a.dir.Unanswered()
		since, isForWrite := a.writes.since()
		a.last = a.cut(keydir.Cut{
			Program: a.program, IsFirst: isFirst, WritingSince: since, IsForWrite: isForWrite, IsAwaited: a.awaiting.Load() > 0, Waits: a.turns.release,
		})
		if a.last.isReplicated && unanswered != "" && !isFirst && a.guests.Load() == 0 {
			a.noteUnanswered(unanswered)
		}
	}
	if a.last.err != nil {
		a.afterFailedCut(a.last.err, isAnswering)
	}
}

// afterFailedCut keeps the changes for the next cut, or has them undone. activation.cutting is locked.
func (a *activation) afterFailedCut(err error, isAnswering bool) {
	failed := decide.FailedCut{
		HasEnded:    errors.Is(err, keydir.ErrEnded),
		IsRestless:  errors.Is(err, keydir.ErrRestless),
		MayPass:     a.mayPass(err),
		IsAnswering: isAnswering,
	}
	if failed.MayPass && isAnswering { // only then does it matter, and the question reads the pending events
		failed.HasUnanswered = a.dir.Unanswered() != ""
	}
	switch decide.AfterFailedCut(failed) {
	case decide.KeepChanges:
		a.last.err = api.NewProblem(api.CodeOutcomeUnknown, "what the key's program has written is not replicated yet: %v", err)
	case decide.UndoChanges:
		a.fail(err, isAnswering)
	case decide.UndoAsCrash:
		a.fail(crashError(a.program), isAnswering)
	}
}

// mayPass reports whether an error of the replicas says that nothing was replicated, and a later attempt may succeed.
func (a *activation) mayPass(err error) bool {
	problem, isProblem := errors.AsType[*api.Problem](err)
	return isProblem && problem.Retryable() && problem.Code != api.CodeNotOwner && a.config.Node.Owns(a.slot)
}

// cut replicates the directory. With the first writes of a release, it replicates that the key has that release.
func (a *activation) cut(how keydir.Cut) (o outcome) {
	if !a.run.IsUpgrading() {
		return a.cutWith(a.held, how)
	}
	err := a.run.Upgrade(func(held context.Context, value []byte) error {
		how.Value = value
		o = a.cutWith(held, how)
		return o.err
	})
	o.err = err
	return o
}

func (a *activation) cutWith(held context.Context, how keydir.Cut) (o outcome) {
	if a.program != nil && a.purposes.mayBorrow() {
		held = fulldisk.Borrowing(held)
	}
	var sender dirstore.Sender
	defer sender.Close()              // only a cut that has failed leaves an update open
	if a.program != nil && a.serves { // no limit holds for what an operator brings
		how.MayGrow = a.mayGrow
	}
	how.LinksAreText = how.LinksAreText || a.isImage()
	how.Shrinks = func() { held = fulldisk.Freeing(held) }
	how.Replicate = func(records [][]byte) error {
		ctx := held // the update may run in another goroutine
		return sender.Send(records, func(all iter.Seq2[[]byte, error]) error { return a.update(ctx, all) })
	}
	if o.isReplicated, o.err = a.dir.Cut(how); o.isReplicated {
		a.keeper.cuts.Add(1)
	}
	if o.isReplicated || api.CodeOf(o.err) == api.CodeOutcomeUnknown {
		a.commits.Add(1)
	}
	return o
}

func (a *activation) update(held context.Context, records iter.Seq2[[]byte, error]) error {
	return a.config.Node.UpdateParts(held, a.key, a.config.Store.Stamped(a.slot, a.key, records))
}

// undo removes what the program has written since the last cut. The program has ended, and no cut runs. isUnused says that no client has
// used the program.
func (a *activation) undo(isUnused bool) {
	failed := a.failure.Load()
	leftovers := place.Leftovers{Discard: isUnused || failed.isTold && a.dir.Unanswered() == "", Reason: "its last writes were undone: " + failed.Error()}
	leftovers.AreTooLarge = errors.As(failed.error, new(tooLarge)) || a.hasLeftTooMuch()
	if a.serves && (!isUnused || !a.dir.IsInPlace()) {
		a.noteLoss()
	}
	a.dir.Close()
	a.isClosed = true
	a.keeper.undone.Add(1)
	if refusal, isRefusal := errors.AsType[*site.Refusal](failed.error); isRefusal {
		a.config.Logger.Warn("a file cannot be replicated, so its key's last writes are undone", "key", string(a.key),
			"path", filepath.Join(a.dir.Path(), refusal.Path), "reason", refusal.Reason, "remedy", refusal.Remedy)
	} else if leftovers.AreTooLarge {
		a.config.Logger.Warn("a key takes too much room, so its program was stopped, and its last writes are undone", "key", string(a.key), "reason", failed.error)
	} else if !errors.Is(failed.error, errCrashed) {
		a.config.Logger.Info("a key's program was stopped, and its last writes are undone", "key", string(a.key), "error", failed.error)
	}
	a.clean(leftovers)
	if a.serves {
		_ = a.returnVanished() // the next wake or sweep tries again
	}
}

func (a *activation) clean(leftovers place.Leftovers) {
	if err := a.keeper.dirs.Clean(a.slot, a.key, leftovers); err != nil && !(leftovers.AreTooLarge && keydir.IsFull(err)) { // the trash is still full
		a.config.Logger.Error("cannot undo the writes to a directory; its key's next request tries again", "key", string(a.key), "error", err)
	} else if a.run.IsUpgrading() {
		a.discardUpgrade()
	}
}

// problemOf returns what a client is told of an error after which a key's writes are undone.
func problemOf(err error) *api.Problem {
	problem, isProblem := errors.AsType[*api.Problem](err)
	_, isRefusal := errors.AsType[*site.Refusal](err)
	excess, isTooLarge := errors.AsType[tooLarge](err)
	switch {
	case isTooLarge:
		return excess.problem
	case keydir.IsFull(err):
		return keydir.ErrFull
	case isRefusal:
		return api.NewProblem(api.CodeStateUnusable, "%v", err)
	case isProblem && (!problem.Retryable() || problem.Code == api.CodeStorageFull || problem.Code == api.CodeNotConfirmed):
		return problem
	case isProblem:
		return api.NewProblem(api.CodeWriteUndone, "%s", cmp.Or(problem.Detail, problem.Title))
	default:
		return api.NewProblem(api.CodeWriteUndone, "%v", err)
	}
}

// checkDisk returns storage_full if the program has failed while its disk was full, and the request has changed nothing.
func (v *visit) checkDisk() error {
	if v.status != http.StatusInternalServerError || v.Replicated() {
		return nil
	}
	if free, size, err := durable.DiskSpace(v.activation.config.DataDir); err != nil || !fulldisk.IsFull(free, size) {
		return nil
	}
	return api.NewProblem(api.CodeStorageFull, "the key's program has failed, and the disk of its directory is full")
}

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
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
)

var errCrashed = errors.New("the key's program has ended")

// cutter is what a life knows about its cuts. Responses that wait at the same time share one.
type cutter struct {
	begun    atomic.Uint64 // cuts
	commits  atomic.Uint64 // that have replicated something, or may have
	failure  atomic.Pointer[failure]
	awaiting atomic.Int64 // calls of settle

	// life.cutting guards these.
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

// fail kills the program, unless the life has failed before.
func (l *life) fail(err error, isTold bool) {
	if l.failure.CompareAndSwap(nil, &failure{err, isTold}) && l.program != nil {
		l.program.Signal(syscall.SIGKILL)
	}
	l.stop()
}

// settle returns when a cut has ended that began after the call. isAnswering says that the caller can tell a client of an error.
func (l *life) settle(isAnswering bool) (isReplicated bool, err error) {
	l.awaiting.Add(1)
	defer l.awaiting.Add(-1)
	before := l.begun.Load()
	l.cutting.Lock()
	defer l.cutting.Unlock()
	if l.begun.Load() == before && !l.isClosed {
		l.cutWhileRunning(isAnswering, false)
	}
	if failed := l.failure.Load(); failed != nil && (l.last.err != nil || l.isClosed) {
		return false, failed.error
	}
	return l.last.isReplicated && l.begun.Load() != before, l.last.err
}

// recheck finds the damage that a write would hide. It leaves a key alone that is being replicated.
func (l *life) recheck() {
	if l.cutting.TryLock() {
		defer l.cutting.Unlock()
		if !l.isClosed && l.dir.Recheck() {
			l.cutWhileRunning(false, false)
		}
	}
}

// cutWhileRunning makes a cut, and decides what follows from its error. Changes that the replicas refuse for now are undone if a request
// can be told. Otherwise they wait for the next cut. life.cutting is locked.
func (l *life) cutWhileRunning(isAnswering, isFirst bool) {
	l.begun.Add(1)
	switch failed := l.failure.Load(); {
	case failed != nil:
		l.last = outcome{err: failed.error}
		return
	case l.program.HasEnded() && !l.program.hasEndedWell():
		l.last = outcome{err: keydir.ErrEnded}
	default:
		unanswered := l.dir.Unanswered()
		l.last = l.cut(keydir.Cut{Program: l.program, IsFirst: isFirst, WritingSince: l.writes.since(), IsAwaited: l.awaiting.Load() > 0})
		if l.last.isReplicated && unanswered != "" && !isFirst {
			l.noteUnanswered(unanswered)
		}
	}
	switch err := l.last.err; {
	case err == nil:
	case errors.Is(err, keydir.ErrEnded):
		l.fail(l.program.crashError(), isAnswering)
	case errors.Is(err, keydir.ErrRestless) || l.mayPass(err) && (!isAnswering || l.dir.Unanswered() != ""):
		l.last.err = api.NewProblem(api.CodeOutcomeUnknown, "what the key's program has written is not replicated yet: %v", err)
	default:
		l.fail(err, isAnswering)
	}
}

// mayPass reports whether an error of the replicas says that nothing was replicated, and a later attempt may succeed.
func (l *life) mayPass(err error) bool {
	problem, isProblem := errors.AsType[*api.Problem](err)
	return isProblem && problem.Retryable() && problem.Code != api.CodeNotOwner && l.config.Node.Owns(l.slot)
}

// cut replicates the directory. With the first writes of a release, it replicates that the key has that release.
func (l *life) cut(how keydir.Cut) (o outcome) {
	if !l.run.IsUpgrading() {
		return l.cutWith(l.held, how)
	}
	err := l.run.Upgrade(func(held context.Context, value []byte) error {
		how.Value = value
		o = l.cutWith(held, how)
		return o.err
	})
	o.err = err
	return o
}

func (l *life) cutWith(held context.Context, how keydir.Cut) (o outcome) {
	update := func(records iter.Seq2[[]byte, error]) error { return l.update(held, records) }
	var sender keydir.Sender
	defer sender.Close()              // only a cut that has failed leaves an update open
	if l.program != nil && l.serves { // no limit holds for what an operator brings
		how.MayGrow = l.mayGrow
	}
	how.Replicate = func(records [][]byte) error { return sender.Send(records, update) }
	if o.isReplicated, o.err = l.dir.Cut(how); o.isReplicated {
		l.cuts.Add(1)
	}
	if o.isReplicated || api.CodeOf(o.err) == api.CodeOutcomeUnknown {
		l.commits.Add(1)
	}
	return o
}

func (l *life) update(held context.Context, records iter.Seq2[[]byte, error]) error {
	return l.config.Node.UpdateParts(held, l.key, l.config.Store.Stamped(l.slot, l.key, records))
}

// undo removes what the program has written since the last cut. The program has ended, and no cut runs. isUnused says that no client has
// used the program.
func (l *life) undo(isUnused bool) {
	failed := l.failure.Load()
	leftovers := keydir.Leftovers{Discard: isUnused || failed.isTold && l.dir.Unanswered() == "", Reason: "its last writes were undone: " + failed.Error()}
	leftovers.AreTooLarge = errors.As(failed.error, new(tooLarge)) || l.hasLeftTooMuch()
	l.dir.Close()
	l.isClosed = true
	l.undone.Add(1)
	if refusal, isRefusal := errors.AsType[*keydir.Refusal](failed.error); isRefusal {
		l.config.Logger.Warn("a file cannot be replicated, so its key's last writes are undone", "key", string(l.key),
			"path", filepath.Join(l.dir.Path(), refusal.Path), "reason", refusal.Reason, "remedy", refusal.Remedy)
	} else if leftovers.AreTooLarge {
		l.config.Logger.Warn("a key takes too much room, so its program was stopped, and its last writes are undone", "key", string(l.key), "reason", failed.error)
	} else if !errors.Is(failed.error, errCrashed) {
		l.config.Logger.Info("a key's program was stopped, and its last writes are undone", "key", string(l.key), "error", failed.error)
	}
	l.clean(leftovers)
}

func (l *life) clean(leftovers keydir.Leftovers) {
	if err := l.dirs.Clean(l.slot, l.key, leftovers); err != nil && !(leftovers.AreTooLarge && keydir.IsFull(err)) { // the trash is still full
		l.config.Logger.Error("cannot undo the writes to a directory; its key's next request tries again", "key", string(l.key), "error", err)
	} else if l.run.IsUpgrading() {
		l.discardUpgrade()
	}
}

// problemOf returns what a client is told of an error after which a key's writes are undone.
func problemOf(err error) *api.Problem {
	problem, isProblem := errors.AsType[*api.Problem](err)
	_, isRefusal := errors.AsType[*keydir.Refusal](err)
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
	if free, size, err := durable.DiskSpace(v.life.config.DataDir); err != nil || !fulldisk.IsFull(free, size) {
		return nil
	}
	return api.NewProblem(api.CodeStorageFull, "the key's program has failed, and the disk of its directory is full")
}

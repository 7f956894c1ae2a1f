package perkey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
)

const (
	// cutDelay is how long a change waits for a response, whose cut would replicate it.
	cutDelay = 500 * time.Millisecond
	// pollInterval is the time between two cuts while files can change without events, or changes wait for the replicas.
	pollInterval = time.Second
	// leavingWait is how long requests may take to finish when the sidecar stops. The rest of its time is for the program.
	leavingWait = 3 * time.Second
	// lastCutWait is how long the cut after a program's end waits for replicas that refuse it.
	lastCutWait = 5 * time.Second
)

// serve is the job of running the key's program.
func (l *life) serve(mayCreate bool) error {
	began := time.Now()
	if err := l.config.recipe().checkKey(l.key); err != nil {
		return err
	}
	if err := l.place(mayCreate); err != nil {
		return err
	}
	if err := l.chooseRelease(nil); err != nil && l.stopping.Err() != nil {
		return nil // its requests wait for the next life
	} else if err != nil {
		return err
	}
	defer l.run.End()
	err := l.start()
	if err == nil {
		err = l.firstCut()
	}
	if err != nil {
		return l.abortStart(err)
	}
	l.mu.Lock()
	l.lastUsed, l.staysAwake = time.Now(), l.run.AlwaysAwake && (l.staysAwake || l.roomToStay() > 0)
	l.mu.Unlock()
	l.dir.Ready()
	l.run.Ready()
	close(l.ready)
	l.config.Logger.Debug("a key is awake", "key", string(l.key), "pid", l.program.PID(), "after", time.Since(began))
	l.watch()
	l.finishRequests()
	hasCrashed := l.program.HasEnded() && !l.program.hasEndedWell() && (l.failure.Load() == nil || errors.Is(l.failure.Load().error, errCrashed))
	if hasCrashed {
		l.fail(l.program.crashError(), false)
		l.crashed(l.program.Exit(), time.Since(began))
	} else if l.failure.Load() == nil {
		_, _ = l.settle(false) // so that a program that dies of the signal leaves no half file among its earlier writes
		defer l.dir.Begin().End()
		if l.terminate(); l.program.Cause() != nil {
			l.lastKilled.Store(new(time.Now()))
			l.fail(l.program.crashError(), false)
			l.crashed(l.program.Cause(), time.Since(began))
		}
	}
	if l.finish(false) == nil {
		l.forgive(time.Since(began))
	}
	return nil
}

// firstCut replicates what the program has written until it was ready. No request reaches a release before the key's settings name it.
func (l *life) firstCut() error {
	l.cutting.Lock()
	defer l.cutting.Unlock()
	if l.cutWhileRunning(false, true); l.run.IsUpgrading() {
		l.fail(fmt.Errorf("%w: %v", errUncommitted, l.last.err), false)
	}
	if failed := l.failure.Load(); failed != nil {
		return failed.error
	}
	return nil
}

// terminate gives the program SIGTERM and its time, and tells the operator if that was not enough.
func (l *life) terminate() {
	began := time.Now()
	if l.program.Terminate(l.hurried, l.config.StopTimeout) {
		return
	}
	l.lastKilled.Store(new(time.Now()))
	l.config.Logger.Warn("a key's program is killed, because its time after SIGTERM is over or its slot has gone; what it has not saved is lost",
		"key", string(l.key), "waited", time.Since(began).Round(time.Millisecond))
}

// place puts the key's directory in place.
func (l *life) place(mayCreate bool) (err error) {
	version, err := l.config.Store.DirectoryVersion(l.slot, l.key)
	switch err = cmp.Or(err, l.checkLevel()); {
	case err != nil:
		return err
	case version == 0 && !mayCreate:
		return errUnknown()
	case version == 0:
		if err := l.createFromTemplate(false, nil); err != nil {
			return err
		}
	}
	if l.dir, err = l.dirs.Place(l.slot, l.key); errors.Is(err, keydir.ErrInterrupted) {
		return l.errStarting()
	} else if err != nil {
		l.config.Logger.Error("cannot put a key's directory in place", "key", string(l.key), "error", err)
		if problem := problemOf(err); problem.Code != api.CodeWriteUndone {
			return problem
		}
		return api.NewProblem(api.CodeServiceUnhealthy, "cannot put the key's directory in place; the node's log says why")
	}
	if l.dir.IsSandboxed() && !l.config.Sandbox {
		l.dir.Sleep()
		return errNoSandbox
	}
	return nil
}

// abortStart undoes what a program has written that did not become ready, and returns the error for the requests that have waited.
func (l *life) abortStart(cause error) error {
	isInterrupted := errors.Is(cause, context.Canceled)
	if !isInterrupted && l.failure.Load() == nil || errors.Is(cause, errCrashed) {
		cause = fmt.Errorf("%w: %w", errCrashed, cause)
	}
	l.failure.Store(&failure{cause, true})
	_ = l.finish(true)
	_, isRefusal := errors.AsType[*keydir.Refusal](cause)
	lacksRoom := errors.As(cause, new(tooLarge)) // on this node; another one may run the release
	switch {
	case isInterrupted || errors.Is(cause, keydir.ErrOutdated) || l.run.WasDamaged():
		return nil // they wait for the next life
	case l.run.CanFallBack:
		l.fallBack(cause, isRefusal || errors.Is(cause, errCrashed) && !lacksRoom)
		return nil
	case lacksRoom && errors.Is(cause, errCrashed):
		return l.crashed(cause, 0)
	case isRefusal || errors.Is(cause, errCrashed):
		l.run.GiveUp(cause, l.lastOutput(linesKept))
		return l.crashed(cause, 0)
	}
	return problemOf(cause)
}

// watch replicates what the program writes outside of requests, until it is idle, has ended, or is to stop.
func (l *life) watch() {
	idle, due := time.NewTimer(l.config.Idle), time.NewTimer(pollInterval)
	defer idle.Stop()
	defer due.Stop()
	restricted, check := l.stopIfSuspended(), l.checkTicks()
	for changed, warned := (<-chan struct{})(nil), false; ; {
		select {
		case <-restricted:
			restricted = l.stopIfSuspended()
		case <-l.stopping.Done():
			return
		case <-l.program.Ended():
			l.stop()
		case <-check:
			l.failIfOutdated()
		case <-idle.C:
			idle.Reset(l.stopIfIdle())
		case <-changed:
			changed = nil
			due.Reset(cutDelay)
		case <-l.dir.Written():
			if l.mayBeLateSave() && !warned && pause(l.stopping, lateDelay) {
				changed = nil
				due.Reset(0)
			}
		case <-due.C:
			mayChange, err := l.cutInBackground()
			if changed = l.dir.Changed(); mayChange {
				due.Reset(pollInterval)
				changed = nil
			}
			if err != nil && !warned && l.failure.Load() == nil {
				l.config.Logger.Warn("a key's writes wait to be replicated", "key", string(l.key), "error", err)
			}
			warned = err != nil
		}
	}
}

func (l *life) cutInBackground() (mayChange bool, err error) {
	l.cutting.Lock()
	defer l.cutting.Unlock()
	if l.dir.MayChange() {
		l.cutWhileRunning(false, false)
		err = l.last.err
	}
	return l.dir.MayChange(), err
}

// failIfOutdated ends a program whose state was replaced in the store, as by a restore.
func (l *life) failIfOutdated() {
	if err := l.dir.Check(); err != nil {
		l.fail(err, false)
	}
}

// stopIfSuspended returns a channel that is closed when it is time to ask again.
func (l *life) stopIfSuspended() <-chan struct{} {
	changed := l.config.Node.RestrictionsChanged()
	if l.config.Node.CheckSuspended(l.key) != nil {
		l.stop()
	}
	return changed
}

// stopIfIdle returns after what time to ask again.
func (l *life) stopIfIdle() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := l.config.Idle - l.idleTime()
	if left <= 0 {
		l.stop()
	}
	return left
}

// finishRequests waits for the requests in progress. The gate ends sockets and streams. Many programs save a room a moment after its
// last socket has closed, and end at once at SIGTERM, so the program gets that moment.
func (l *life) finishRequests() {
	timeout := time.NewTimer(l.config.StopTimeout)
	defer timeout.Stop()
	for leaving := l.config.Leaving; ; {
		l.mu.Lock()
		visits, lastSocket := l.visits, l.lastSocket
		l.mu.Unlock()
		var grace <-chan time.Time
		if visits == 0 {
			grace = time.After(l.config.MoveGrace - time.Since(lastSocket))
		}
		select {
		case <-l.unused:
			continue
		case <-leaving:
			leaving = nil
			timeout.Reset(min(l.config.StopTimeout, max(leavingWait, l.config.MoveGrace)))
			continue
		case <-grace:
		case <-l.program.Ended():
			if visits > 0 && l.failure.Load() == nil { // those that it has broken off say whether they were waiting for its writes
				pause(l.hurried, endDelay)
			}
		case <-timeout.C:
		case <-l.hurried.Done():
		}
		return
	}
}

// finish ends the program if there is one, and replicates the directory for the last time. After a failure it undoes the writes instead,
// and returns the error. isUnused says that no client has used the program.
func (l *life) finish(isUnused bool) error {
	l.endProgram()
	l.cutting.Lock()
	defer l.cutting.Unlock()
	l.begun.Add(1)
	if l.failure.Load() == nil {
		if l.last = l.lastCut(keydir.Cut{}); l.last.err != nil {
			l.fail(l.last.err, isUnused)
		} else {
			l.auditBeforeSleep()
		}
	}
	if failed := l.failure.Load(); failed != nil {
		l.last = outcome{err: failed.error}
		l.undo(isUnused)
		return failed.error
	}
	l.dir.Sleep()
	if l.isClosed = true; l.hasLeftTooMuch() {
		l.config.Logger.Warn("a key takes too much room, so its excluded files are deleted", "key", string(l.key))
		l.clean(keydir.Leftovers{AreTooLarge: true})
	}
	return nil
}

func (l *life) lastCut(how keydir.Cut) outcome {
	for deadline := time.Now().Add(lastCutWait); ; {
		o := l.cut(how)
		if !l.mayPass(o.err) || time.Now().After(deadline) || !pause(l.hurried, lastCutWait/50) {
			return o
		}
	}
}

package perkey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
)

const (
	// cutDelay is how long a change waits for a response, whose cut would replicate it.
	cutDelay = 500 * time.Millisecond
	// pollInterval is the time between two cuts while files can change without events, or changes wait for the replicas.
	pollInterval = time.Second
	// leavingWait is how long requests may take to finish when the sidecar stops. The rest of its time is for the program.
	leavingWait = 3 * time.Second
)

// serve is the job of running the key's program.
func (a *activation) serve(mayCreate bool, reason string) error {
	began := time.Now()
	if err := a.config.recipe().CheckKey(a.key); err != nil {
		return err
	}
	if err := a.place(mayCreate); err != nil {
		return a.cannotLaunch(err)
	}
	if err := a.chooseRelease(nil); err != nil && a.stopping.Err() != nil {
		return nil // its requests wait for the next activation
	} else if err != nil {
		return a.cannotLaunch(err)
	}
	defer a.release.End()
	former := a.release.Former()
	a.note(api.KeyLogStarted, "the program starts on node %s, %s", a.config.Node.ID(), reason)
	defer a.noteEnd()
	var err error
	a.program, err = a.keeper.programs.Start(a.stopping, a.spec())
	a.files.program = a.program
	if err == nil {
		err = a.files.firstCut()
	}
	if err != nil {
		return a.abortStart(err)
	}
	if former != a.release.Release.Number {
		a.note(api.KeyLogUpgraded, "the key has gone from release %d to release %d", former, a.release.Release.Number)
	}
	a.keeper.roster.noteReady(a, a.release.AlwaysAwake)
	a.release.Ready()
	a.keeper.failedStarts.forget(a.slot, a.key)
	a.watchStalls()
	close(a.ready)
	a.config.Logger.Debug("a key is awake", "key", string(a.key), "pid", a.program.PID(), "after", time.Since(began))
	a.watch()
	a.files.noteRead()
	a.finishRequests()
	if a.files.failureKind() == decide.CrashFailure {
		a.awaitStatus() // a cut can notice the crash before the reaper reports it
	}
	switch decide.AfterRequests(a.program.HasDied(), a.files.failureKind()) {
	case decide.EndAsCrash:
		a.files.fail(crashError(a.program), false)
		a.crashed(a.program.Exit(), time.Since(began))
	case decide.EndInOrder:
		_, _ = a.files.settle(false) // so that a program that dies of the signal leaves no half file among its earlier writes
		if a.terminate(); a.program.Cause() != nil {
			a.keeper.lastKilled.Store(new(time.Now()))
			a.files.fail(crashError(a.program), false)
			a.crashed(a.program.Cause(), time.Since(began))
		}
	}
	a.program.WarnOfDatabases()
	err = a.files.finish(false)
	if err == nil && decide.IsForgiven(time.Since(began), a.config.Idle) {
		a.keeper.roster.forgive(a.key)
	}
	return nil
}

// terminate gives the program SIGTERM and its time, and tells the operator if that was not enough.
func (a *activation) terminate() {
	began := time.Now()
	if a.program.Terminate(a.hurried, a.config.StopTimeout) {
		return
	}
	a.keeper.lastKilled.Store(new(time.Now()))
	a.config.Logger.Warn("a key's program is killed, because its time after SIGTERM is over or its slot has gone; what it has not saved is lost",
		"key", string(a.key), "waited", time.Since(began).Round(time.Millisecond))
}

// place puts the key's directory in place.
func (a *activation) place(mayCreate bool) (err error) {
	version, err := a.config.Store.DirectoryVersion(a.slot, a.key)
	switch err = cmp.Or(err, a.config.checkLevel()); {
	case err != nil:
		return err
	case version == 0 && !mayCreate:
		return errUnknown()
	case version == 0:
		if err := a.keeper.template.create(a, false, nil); err != nil {
			return err
		}
	}
	return a.files.place()
}

// abortStart undoes what a program has written that did not become ready, and returns the error for the requests that have waited.
func (a *activation) abortStart(cause error) error {
	start := decide.FailedStart{
		IsInterrupted: errors.Is(cause, context.Canceled),
		IsOutdated:    errors.Is(cause, site.ErrOutdated),
		IsDiskFull:    keydir.IsFull(cause),
		IsRefused:     errors.As(cause, new(*site.Refusal)),
		LacksRoom:     errors.As(cause, new(tooLarge)),
		Failure:       a.files.failureKind(),
		CanFallBack:   a.release.CanFallBack,
	}
	if errors.Is(cause, errCrashed) {
		start.Failure = decide.CrashFailure
	}
	if start.IsCrash() {
		cause = fmt.Errorf("%w: %w", errCrashed, cause)
	}
	a.files.failStart(cause)
	_ = a.files.finish(true)
	start.IsDamaged = !start.IsVoid() && a.release.WasDamaged()
	switch decide.AfterFailedStart(start) {
	case decide.StartAgain:
		return nil
	case decide.FallBack: // if the writes were replicated after all, the next activation finds this release in the settings
		a.crash = cause
		a.keeper.crashes.Add(1)
		a.release.Fail(cause, a.program.LastOutput(program.LinesKept))
		return nil
	case decide.Postpone:
		a.crash = cause
		a.release.Postpone(cause)
		return nil
	case decide.BackOff:
		return a.crashed(cause, 0)
	case decide.GiveUp:
		a.release.GiveUp(cause, a.program.LastOutput(program.LinesKept))
		return a.crashed(cause, 0)
	default:
		return problemOf(cause)
	}
}

// watch replicates what the program writes outside of requests, until it is idle, has ended, or is to stop.
func (a *activation) watch() {
	idle, due := time.NewTimer(a.config.Idle), time.NewTimer(pollInterval)
	defer idle.Stop()
	defer due.Stop()
	restricted, check := a.stopIfSuspended(), a.checkTicks()
	search := a.program.SearchForDatabases()
	for changed, warned := (<-chan struct{})(nil), false; ; {
		select {
		case <-restricted:
			restricted = a.stopIfSuspended()
		case <-a.stopping.Done():
			return
		case <-a.program.Ended():
			a.stop()
		case <-check:
			a.files.failIfOutdated()
		case <-search:
			search = a.program.SearchForDatabases()
		case <-idle.C:
			idle.Reset(a.keeper.roster.stopIfIdle(a))
		case <-changed:
			changed = nil
			due.Reset(cutDelay)
		case <-a.files.dir.Written():
			if a.files.writes.mayBeLateSave() && !warned && pace.Sleep(a.stopping, lateDelay) == nil {
				changed = nil
				due.Reset(0)
			}
		case <-due.C:
			mayChange, err := a.files.cutInBackground()
			if changed = a.files.dir.Changed(); mayChange {
				due.Reset(pollInterval)
				changed = nil
			}
			if err != nil && !warned && a.files.failed() == nil {
				a.config.Logger.Warn("a key's writes wait to be replicated", "key", string(a.key), "error", err)
			}
			warned = err != nil
		}
	}
}

// stopIfSuspended returns a channel that is closed when it is time to ask again.
func (a *activation) stopIfSuspended() <-chan struct{} {
	changed := a.config.Node.RestrictionsChanged()
	if a.config.Node.CheckSuspended(a.key) != nil {
		a.stopFor("the key is suspended")
	}
	return changed
}

// finishRequests waits for the requests in progress. The gate ends sockets and streams. Many programs save a room a moment after its
// last socket has closed, and end at once at SIGTERM, so the program gets that moment.
func (a *activation) finishRequests() {
	timeout := time.NewTimer(a.config.StopTimeout)
	defer timeout.Stop()
	for leaving := a.config.Leaving; ; {
		visits, lastSocket := a.keeper.roster.visitsOf(a)
		var grace <-chan time.Time
		if visits == 0 {
			grace = time.After(a.config.MoveGrace - time.Since(lastSocket))
		}
		select {
		case <-a.unused:
			continue
		case <-leaving:
			leaving = nil
			timeout.Reset(min(a.config.StopTimeout, max(leavingWait, a.config.MoveGrace)))
			continue
		case <-grace:
		case <-a.program.Ended():
			if visits > 0 && a.files.failed() == nil { // those that it has broken off say whether they were waiting for its writes
				_ = pace.Sleep(a.hurried, program.EndDelay)
			}
		case <-timeout.C:
		case <-a.hurried.Done():
		}
		return
	}
}

// serve is the job of an activation that runs the key's program.
func serve(a *activation, w wakeup) error {
	if w.predecessor != nil {
		<-w.predecessor.ended
	}
	return a.keeper.holder.recorded(false, func(a *activation) error { return a.serve(w.mayCreate, w.reason) })(a)
}

// crashed has the key back off, and returns the error for its requests. ranFor is 0 if the program has not become ready.
func (a *activation) crashed(cause error, ranFor time.Duration) error {
	a.keeper.crashes.Add(1)
	a.crash = cause
	if a.keeper.recent.addCrash(a.slot, a.key); ranFor == 0 {
		a.noteFailedStart(cause)
	}
	b, wait := a.keeper.roster.backOff(a.key, cause, ranFor)
	a.config.Logger.Warn("a key's program has failed", "key", string(a.key), "reason", cause, "output", a.program.LastOutput(linesRepeated), "next_start_in", wait,
		"remedy", "remove the cause; stead keys restart lets it start at once")
	return b.problem()
}

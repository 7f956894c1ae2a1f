package perkey

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
)

const (
	// leavingWait is how long requests may take to finish when the sidecar stops. The rest of its time is for the program.
	leavingWait = 3 * time.Second
	// endTimeout is how long to wait for the status of a program that is known to be ending. Its reaper may wait long for a busy CPU.
	endTimeout = 5 * time.Second
	// Before the stop signal, cuts follow each other after rewritePause. A change during one may begin a rewrite, but a program that never
	// stops writing gets the signal after quietCuts of them.
	rewritePause = 10 * time.Millisecond
	quietCuts    = 3
)

func (r *run) drain() state {
	r.finishRequests()
	if r.files.failureKind() == decide.CrashFailure {
		r.awaitStatus() // a cut can notice the crash before the reaper reports it
	}
	switch decide.AfterRequests(r.program.HasDied(), r.files.failureKind()) {
	case decide.EndInOrder:
		return stateStopping
	case decide.EndAsCrash:
		r.files.fail(crashError(r.program), false)
		_ = r.crashed(r.program.Exit(), time.Since(r.began))
	}
	return stateUndoing
}

// finishRequests waits for the requests in progress. The gate ends sockets and streams. Many programs save a moment after a socket has
// closed, or after their response to a write, and end at once at SIGTERM. So the program gets that moment.
func (r *run) finishRequests() {
	timeout := time.NewTimer(r.config.StopTimeout)
	defer timeout.Stop()
	for leaving := r.config.Leaving; ; {
		visits, lastSocket := r.runner.roster.visitsOf(r.activation)
		var grace <-chan time.Time
		if visits == 0 {
			unsavedAt, _ := r.afterwork.times()
			grace = time.After(r.config.MoveGrace - min(time.Since(lastSocket), time.Since(unsavedAt)))
		}
		select {
		case <-r.unused:
			continue
		case <-leaving:
			leaving = nil
			timeout.Reset(min(r.config.StopTimeout, max(leavingWait, r.config.MoveGrace)))
			continue
		case <-grace:
		case <-r.program.Ended():
			if visits > 0 && r.files.failed() == nil { // those that it has broken off say whether they were waiting for its writes
				_ = pace.Sleep(r.hurried, program.EndDelay)
			}
		case <-timeout.C:
		case <-r.hurried.Done():
		}
		return
	}
}

// awaitStatus waits until the reaper has reported a program that is known to be ending.
func (r *run) awaitStatus() {
	select {
	case <-r.program.Ended():
	case <-r.hurried.Done():
	case <-time.After(endTimeout):
	}
}

func (r *run) stopProgram() state {
	began := time.Now()
	r.awaitRewrites()
	r.files.noteSignal(began)
	r.terminate()
	if cause := r.program.Cause(); cause != nil { // it was killed at a limit meanwhile
		r.runner.lastKilled.Store(new(time.Now()))
		r.files.fail(crashError(r.program), false)
		_ = r.crashed(cause, time.Since(r.began))
	}
	if r.files.failed() != nil {
		return stateUndoing
	}
	return stateSaving
}

// awaitRewrites returns at a moment at which the program rewrites no file, or when its time is over.
func (r *run) awaitRewrites() {
	for began, changes := time.Now(), 0; ; {
		isRewriting, hasChanged := r.files.cutBeforeSignal()
		if hasChanged {
			changes++
		}
		limit := r.config.StopTimeout
		if chans.IsClosed(r.config.Leaving) {
			limit = min(limit, leavingWait)
		}
		mayWait := time.Since(began) < limit && r.files.failed() == nil && !r.program.HasEnded()
		needsWait := isRewriting || hasChanged && changes < quietCuts
		if !needsWait || !mayWait || pace.Sleep(r.hurried, rewritePause) != nil {
			return
		}
	}
}

// terminate gives the program SIGTERM and its time, and tells the operator if that was not enough.
func (r *run) terminate() {
	began := time.Now()
	if r.program.Terminate(r.hurried, r.config.StopTimeout) {
		return
	}
	if r.hurried.Err() == nil { // it may be in the middle of its last save
		r.files.cutBeforeSignal()
		r.files.noteSignal(began)
	}
	r.runner.lastKilled.Store(new(time.Now()))
	r.config.Logger.Warn("a key's program is killed, because its time after SIGTERM is over or its slot has gone; what it has not saved is lost",
		"key", string(r.key), "waited", time.Since(began).Round(time.Millisecond))
	r.note(api.KeyLogWarning, "the program has not ended in time after its stop signal, and is killed; what it has not saved is lost")
}

func (r *run) save() state {
	err := r.files.finish(false)
	if err == nil && decide.IsForgiven(time.Since(r.began), r.config.Idle) {
		r.runner.roster.forgive(r.key)
	}
	return stateClosing
}

func (r *run) undo() state {
	_ = r.files.finish(false) // it returns the failure that has led here
	return stateClosing
}

// crashed has the key back off, and returns the error for its requests. ranFor is 0 if the program has not become ready.
func (r *run) crashed(cause error, ranFor time.Duration) error {
	r.runner.crashes.Add(1)
	r.crash = cause
	r.runner.recent.addCrash(r.slot, r.key)
	if ranFor == 0 {
		r.noteFailedStart(cause)
	}
	b, wait := r.runner.roster.backOff(r.key, cause, ranFor)
	r.config.Logger.Warn("a key's program has failed", "key", string(r.key), "reason", cause, "output", r.program.LastOutput(linesRepeated), "next_start_in", wait,
		"remedy", "remove the cause; stead keys restart lets it start at once")
	return b.problem()
}

func (r *run) close() state {
	r.noteEnd()
	r.release.End()
	return stateEnded
}

// noteEnd says why the program has ended. That follows its last output.
func (r *run) noteEnd() {
	if errors.As(r.crash, new(aboveLimit)) { // enforceLimits has said so
		return
	} else if r.crash != nil {
		r.note(api.KeyLogCrashed, "the program has failed: %v%s", r.crash, r.startHints())
		return
	}
	reason := *cmp.Or(r.stopReason.Load(), new("it has ended with status 0"))
	if failed := r.files.failed(); failed != nil && !errors.Is(failed, context.Canceled) {
		reason = "its last writes are undone: " + failed.Error()
	} else if chans.IsClosed(r.config.Leaving) {
		reason = "its node stops"
	}
	r.note(api.KeyLogStopped, "the program has stopped: %s", reason)
}

// startHints names the variables that may have kept the program from becoming ready.
func (r *run) startHints() (hints string) {
	if chans.IsClosed(r.ready) {
		return ""
	}
	for _, override := range releasecall.Overrides(r.recipe.Env) {
		hints += "; " + override.Warning
	}
	return hints
}

package perkey

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

func (r *run) place() state {
	r.result = r.config.recipe().CheckKey(r.key)
	if r.result != nil {
		return stateEnded
	}
	err := r.runner.place(r.activation, r.mayCreate)
	if err != nil {
		return r.cannotLaunch(err)
	}
	r.recipe, err = r.runner.chooseRelease(r.activation, nil)
	switch {
	case err == nil:
		return stateStarting
	case r.stopping.Err() != nil:
		return stateEnded // its requests wait for the next activation
	default:
		return r.cannotLaunch(err)
	}
}

// cannotLaunch ends a run before its program has started. It notes the errors that another attempt will meet too.
func (r *run) cannotLaunch(err error) state {
	if code := api.CodeOf(err); r.stopping.Err() == nil && (code == api.CodeStateUnusable || code == api.CodeServiceUnhealthy) {
		r.noteFailedStart(err)
	}
	r.result = err
	return stateEnded
}

func (r *run) start() state {
	former := r.release.Former()
	r.note(api.KeyLogStarted, "the program starts on node %s, %s", r.config.Node.ID(), r.reason)
	r.program, r.startErr = r.runner.programs.Start(r.stopping, r.runner.spec(r.activation, r.recipe))
	r.files.program = r.program
	if r.startErr == nil {
		r.startErr = r.files.dir.FollowOutside(r.program.Outside)
	}
	if r.startErr == nil {
		r.startErr = r.files.firstCut()
	}
	if r.startErr != nil {
		return stateAborting
	}
	if former != r.release.Release.Number {
		r.note(api.KeyLogUpgraded, "the key has gone from release %d to release %d", former, r.release.Release.Number)
	}
	r.runner.roster.noteReady(r.activation, r.release.AlwaysAwake)
	r.release.Ready()
	r.runner.failedStarts.forget(r.slot, r.key)
	r.watchStalls()
	close(r.ready)
	r.config.Logger.Debug("a key is awake", "key", string(r.key), "pid", r.program.PID(), "after", time.Since(r.began))
	return stateServing
}

// abort undoes what a program has written that did not become ready.
func (r *run) abort() state {
	cause := r.startErr
	start := decide.FailedStart{
		IsInterrupted: errors.Is(cause, context.Canceled),
		IsOutdated:    errors.Is(cause, localdirs.ErrOutdated),
		IsDiskFull:    keydir.IsFull(cause),
		IsRefused:     errors.As(cause, new(*localdirs.Refusal)),
		LacksRoom:     errors.As(cause, new(tooLarge)),
		Failure:       r.files.failureKind(),
		CanFallBack:   r.release.CanFallBack,
	}
	if errors.Is(cause, errCrashed) {
		start.Failure = decide.CrashFailure
	}
	if start.IsCrash() {
		cause = fmt.Errorf("%w: %w", errCrashed, cause)
	}
	r.files.failStart(cause)
	_ = r.files.finish(true)
	start.IsDamaged = !start.IsVoid() && r.release.WasDamaged()
	r.result = r.afterFailedStart(decide.AfterFailedStart(start), cause)
	return stateClosing
}

// afterFailedStart carries out a verdict, and returns the error for the requests that have waited.
func (r *run) afterFailedStart(verdict decide.StartVerdict, cause error) error {
	switch verdict {
	case decide.StartAgain:
		return nil
	case decide.FallBack: // if the writes were replicated after all, the next activation finds this release in the settings
		r.crash = cause
		r.runner.crashes.Add(1)
		r.release.Fail(cause, r.program.LastOutput(program.LinesKept))
		return nil
	case decide.Postpone:
		r.crash = cause
		r.release.Postpone(cause)
		return nil
	case decide.BackOff:
		return r.crashed(cause, 0)
	case decide.GiveUp:
		r.release.GiveUp(cause, r.program.LastOutput(program.LinesKept))
		return r.crashed(cause, 0)
	default:
		return problemOf(cause)
	}
}

// noteFailedStart has the doctor name the key until it starts, is deleted, or leaves the node.
func (r *run) noteFailedStart(cause error) {
	reason := cause.Error()
	if line := r.program.LastOutput(1); line != "" {
		reason += "; its last output: " + line
	}
	r.runner.failedStarts.add(r.slot, r.key, reason)
}

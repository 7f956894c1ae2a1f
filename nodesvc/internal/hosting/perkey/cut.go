package perkey

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keyusage"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// firstCut replicates what the program has written until it was ready. No request reaches a release before the key's settings name it.
func (c *cutter) firstCut() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cutWhileRunning(false, true)
	if c.last.isReplicated {
		c.writes.noteSavedAtStart()
	}
	if c.activation.release.IsUpgrading() {
		c.fail(fmt.Errorf("%w: %v", errUncommitted, c.last.err), false)
	}
	return c.failed()
}

// settle returns when a cut has ended that began after the call. isAnswering says that the caller can tell a client of an error.
func (c *cutter) settle(isAnswering bool) (isReplicated bool, err error) {
	c.awaitingTimes.Add(1)
	defer c.awaitingTimes.Add(-1)
	return c.settleRead(isAnswering)
}

// confirm is settle for a caller that may acknowledge a write. Only such a cut takes a file that is being rewritten.
func (c *cutter) confirm(isAnswering bool) (isReplicated bool, err error) {
	c.confirming.Add(1)
	defer c.confirming.Add(-1)
	return c.settle(isAnswering)
}

// settleRead is settle for the response to a safe request. It does not wait for times of files that were only renewed.
func (c *cutter) settleRead(isAnswering bool) (isReplicated bool, err error) {
	c.awaiting.Add(1)
	defer c.awaiting.Add(-1)
	before := c.begun.Load()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.begun.Load() == before && !c.isClosed {
		c.cutWhileRunning(isAnswering, false)
	}
	if failed := c.failure.Load(); failed != nil && (c.last.err != nil || c.isClosed) {
		return false, failed.error
	}
	return c.last.isReplicated && c.begun.Load() != before, c.last.err
}

// cutInBackground replicates what the program has written outside of requests. It reports whether another cut will be due.
func (c *cutter) cutInBackground() (mayChange bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dir.MayChange() {
		c.cutWhileRunning(false, false)
		err = c.last.err
	}
	return c.dir.MayChange(), err
}

// cutBeforeSignal replicates the directory, so that a program that dies of its stop signal leaves no half file among its earlier writes.
// It reports whether the signal should wait, because the program is rewriting a file, or may just have begun to.
func (c *cutter) cutBeforeSignal() (isRewriting, hasChanged bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed {
		return false, false
	}
	before := c.dir.ChangedAt()
	c.awaitingTimes.Add(1)
	defer c.awaitingTimes.Add(-1)
	c.cutWhileRunning(false, false)
	return c.dir.IsRewriting(), c.dir.ChangedAt() != before
}

// noteSignal is called just before the program gets a signal that may end it, in a stop that began at a time.
func (c *cutter) noteSignal(began time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isClosed {
		c.dir.NoteStop(began)
	}
}

// recheck finds the damage that a write would hide. It leaves a key alone that is being replicated.
func (c *cutter) recheck() {
	if c.mu.TryLock() {
		defer c.mu.Unlock()
		if !c.isClosed && c.dir.Recheck() {
			c.cutWhileRunning(false, false)
		}
	}
}

// cutAhead makes a cut for which no response waits yet, unless one has begun since cutter.begun had a value.
func (c *cutter) cutAhead(begun uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.begun.Load() == begun && !c.isClosed {
		c.cutWhileRunning(false, false)
	}
}

// cutWhileRunning makes a cut, and acts on its error. The cutter is locked.
func (c *cutter) cutWhileRunning(isAnswering, isFirst bool) {
	c.begun.Add(1)
	switch failed := c.failure.Load(); {
	case failed != nil:
		c.last = outcome{err: failed.error}
		return
	case c.program.Cause() != nil || c.program.HasDied():
		c.last = outcome{err: keydir.ErrEnded}
	default:
		unanswered, received := c.dir.Unanswered(), c.received.Load()
		since, isForWrite := c.writes.since()
		c.last = c.cut(keydir.Cut{
			Program: c.program, IsFirst: isFirst, WritingSince: since, IsForWrite: isForWrite, IsAwaited: c.awaiting.Load() > 0, Waits: c.turns.release,
			MayDeferTimes: c.awaitingTimes.Load() == 0, LeavesHalves: c.confirming.Load() == 0, OpenFlags: c.program.OpenFlags,
		})
		if c.last.err == nil {
			c.covered.Store(received)
		}
		isByProgram := c.last.isReplicated && !isFirst && c.guests.Load() == 0
		if isByProgram {
			c.activation.afterwork.noteChange(unanswered != "", time.Now())
		}
		if isByProgram && unanswered != "" {
			c.noteUnanswered(c.dir.Path(), unanswered)
		}
	}
	if c.last.err != nil {
		c.afterFailedCut(c.last.err, isAnswering)
	}
}

// afterFailedCut keeps the changes for the next cut, or has them undone. The cutter is locked.
func (c *cutter) afterFailedCut(err error, isAnswering bool) {
	failed := decide.FailedCut{
		HasEnded:    errors.Is(err, keydir.ErrEnded),
		IsRestless:  errors.Is(err, keydir.ErrRestless),
		MayPass:     c.mayPass(err),
		IsAnswering: isAnswering,
	}
	if failed.MayPass && isAnswering { // only then does it matter, and the question reads the pending events
		failed.HasUnanswered = c.dir.Unanswered() != ""
	}
	switch decide.AfterFailedCut(failed) {
	case decide.KeepChanges:
		c.last.err = api.NewProblem(api.CodeOutcomeUnknown, "what the key's program has written is not replicated yet: %v", err)
	case decide.UndoChanges:
		c.fail(err, isAnswering)
	case decide.UndoAsCrash:
		c.fail(crashError(c.program), isAnswering)
	}
}

// mayPass reports whether an error of the replicas says that nothing was replicated, and a later attempt may succeed.
func (c *cutter) mayPass(err error) bool {
	problem, isProblem := errors.AsType[*api.Problem](err)
	return isProblem && problem.Retryable() && problem.Code != api.CodeNotOwner && c.config.Node.Owns(c.slot)
}

// cut replicates the directory. With the first writes of a release, it replicates that the key has that release.
func (c *cutter) cut(how keydir.Cut) (o outcome) {
	if !c.activation.release.IsUpgrading() {
		return c.cutWith(c.activation.held, how)
	}
	err := c.activation.release.Upgrade(func(held context.Context, value []byte) error {
		how.Value = value
		o = c.cutWith(held, how)
		return o.err
	})
	o.err = err
	return o
}

func (c *cutter) cutWith(held context.Context, how keydir.Cut) (o outcome) {
	if c.program != nil && c.purposes.mayBorrow() {
		held = fulldisk.Borrowing(held)
	}
	var sender dirstore.Sender
	defer sender.Close()                           // only a cut that has failed leaves an update open
	if c.program != nil && c.activation.serves() { // no limit holds for what an operator brings
		how.MayGrow = c.mayGrow
		how.AsksAlways = !c.hasAsked || c.shared.growth.large.hasCeiling(c.key)
	}
	how.LinksAreText = how.LinksAreText || c.activation.isImage()
	how.KeepsAttributes = c.config.Node.Level() >= api.AttributesLevel
	how.Shrinks = func() { held = fulldisk.Freeing(held) }
	how.Replicate = func(records [][]byte) error {
		ctx := held // the update may run in another goroutine
		return sender.Send(records, func(all iter.Seq2[[]byte, error]) error { return c.activation.update(ctx, all) })
	}
	var usage keyusage.Note
	if c.program != nil && c.activation.serves() {
		how.Tally = func() dirstore.Tally {
			usage = c.activation.meter.Note()
			return usage.Tally
		}
	}
	o.isReplicated, o.err = c.dir.Cut(how)
	if o.isReplicated {
		usage.Confirm()
		c.shared.cuts.Add(1)
	}
	if o.isReplicated || api.CodeOf(o.err) == api.CodeOutcomeUnknown {
		c.commits.Add(1)
	}
	return o
}

package perkey

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// lastCutWait is how long the cut after a program's end waits for replicas that refuse it.
const lastCutWait = 5 * time.Second

// finish ends the program if there is one, and replicates the directory for the last time. After a failure it undoes the writes instead,
// and returns the error. isUnused says that no client has used the program.
func (c *cutter) finish(isUnused bool) error {
	if c.program != nil {
		c.program.Halt()
		defer c.program.Discard()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.begun.Add(1)
	if c.failure.Load() == nil {
		c.last = c.lastCut(keydir.Cut{LeavesHalves: true, HasEndedWell: c.program != nil && errors.Is(c.program.Exit(), process.ErrEndedWell)})
		if c.last.err != nil {
			c.fail(c.last.err, isUnused)
		} else if !c.dir.HasHalves() {
			c.auditBeforeSleep()
		}
	}
	if failed := c.failure.Load(); failed != nil {
		c.last = outcome{err: failed.error}
		c.undo(isUnused)
		return failed.error
	}
	c.isClosed = true
	if c.dir.HasHalves() {
		if err := c.dir.CloseWithHalves(); err != nil {
			c.config.Logger.Warn("cannot set an unfinished file from outside of the volumes aside", "key", string(c.key), "error", err)
		}
		c.clean(place.Leftovers{Reason: "the program was stopped while it rewrote the file, which keeps its last whole version"})
		return nil
	}
	c.dir.Sleep()
	if c.hasLeftTooMuch() {
		c.config.Logger.Warn("a key takes too much room, so its excluded files are deleted", "key", string(c.key))
		c.clean(place.Leftovers{AreTooLarge: true})
	}
	return nil
}

func (c *cutter) lastCut(how keydir.Cut) outcome {
	for deadline := time.Now().Add(lastCutWait); ; {
		o := c.cut(how)
		if !c.mayPass(o.err) || time.Now().After(deadline) || pace.Sleep(c.activation.hurried, lastCutWait/50) != nil {
			return o
		}
	}
}

// undo removes what the program has written since the last cut. The program has ended, and no cut runs. isUnused says that no client has
// used the program.
func (c *cutter) undo(isUnused bool) {
	failed := c.failure.Load()
	isTold := func() bool { return failed.isTold && c.dir.Unanswered() == "" }
	leftovers := place.Leftovers{Discard: isUnused || isTold(), Reason: "its last writes were undone: " + failed.Error()}
	excess, isTooLarge := errors.AsType[tooLarge](failed.error)
	leftovers.AreTooLarge = isTooLarge || c.hasLeftTooMuch()
	if isTooLarge && excess.isAtMargin() { // a copy at each kill would take the room that the margin keeps
		leftovers.Discard = true
	}
	if c.activation.serves() && (!isUnused || !c.dir.IsInPlace()) {
		c.shared.losses.note(c.activation, c.dir)
	}
	c.dir.Close()
	c.isClosed = true
	c.shared.undone.Add(1)
	if refusal, isRefusal := errors.AsType[*localdirs.Refusal](failed.error); isRefusal {
		c.config.Logger.Warn("a file cannot be replicated, so its key's last writes are undone", "key", string(c.key),
			"path", filepath.Join(c.dir.Path(), refusal.Path), "reason", refusal.Reason, "remedy", refusal.Remedy)
	} else if leftovers.AreTooLarge {
		c.config.Logger.Warn("a key takes too much room, so its program was stopped, and its last writes are undone", "key", string(c.key), "reason", failed.error)
	} else if !errors.Is(failed.error, errCrashed) {
		c.config.Logger.Info("a key's program was stopped, and its last writes are undone", "key", string(c.key), "error", failed.error)
	}
	c.clean(leftovers)
	if c.activation.serves() {
		_ = c.shared.losses.returnVanished(c.activation) // the next wake or sweep tries again
	}
}

func (c *cutter) clean(leftovers place.Leftovers) {
	if err := c.shared.dirs.Placer.Clean(c.slot, c.key, leftovers); err != nil && !(leftovers.AreTooLarge && keydir.IsFull(err)) { // the trash is still full
		c.config.Logger.Error("cannot undo the writes to a directory; its key's next request tries again", "key", string(c.key), "error", err)
	} else if c.activation.release.IsUpgrading() {
		c.discardUpgrade()
	}
}

// discardUpgrade removes the directory of a key whose upgrade was undone, so that not even an excluded file of that release is left.
func (c *cutter) discardUpgrade() {
	if err := c.shared.dirs.Remove(c.slot, c.key, place.Leftovers{}); err != nil {
		c.config.Logger.Warn("cannot remove the files of a release that has not started", "key", string(c.key), "error", err)
	}
}

package sqlite

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// copyInterval is the time between two copies of a file that the service goes on writing while another node serves its key.
const copyInterval = 2 * time.Second

// errLater says that a file has writes that are not set aside yet.
var errLater = errors.New("the file was set aside a moment ago")

// divert runs a round for a key that this node does not serve. It reports whether another one must follow, and whether that is because
// the slot has arrived. The caller has the turn.
func (k *keyFiles) divert(ctx context.Context, c *change) (again, hasArrived bool) {
	r := k.replicator
	if k.slot.isServed() {
		return true, true
	}
	r.mu.Lock()
	if k.phase != keyUnplaced {
		k.invalidate(errUndone())
	}
	mayWait := k.slot.tenure.phase == phaseExpected && !c.hadVisits && !r.isClosed
	r.mu.Unlock()
	for _, d := range k.list() {
		events := d.eventsSoFar()
		if events.all == d.covered.all && d.refusal == nil && (d.file == nil || !d.file.IsWriting()) {
			continue
		}
		var err error
		switch {
		case d.isUntouched():
			d.cover(events)
		case d.isForeign():
			d.leaveForeign(c)
		case d.mayBeOffered() && events.unsafe != d.covered.unsafe: // a request for the key is told that it had no effect
			d.refusal = errUndone()
			err = d.dismiss(dismissal{reason: reasonElsewhere})
		case d.mayBeOffered():
			err = d.offer(ctx, c)
		case mayWait:
			d.setUnsettled(true) // if the slot returns unchanged, these are new commits like any others
			d.close()
		default:
			err = d.dismiss(dismissal{reason: reasonElsewhere})
		}
		again, hasArrived = again || err != nil || d.file != nil && d.file.IsWriting(), hasArrived || err == errArrived
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	k.lastUsed = time.Now()
	k.slot.tenure.hasFiles()
	return again, hasArrived
}

// leaveForeign tells of writes to a file from before the start, which stays where it is.
func (d *database) leaveForeign(c *change) {
	events := d.eventsSoFar()
	if c.hasWrites && events.all != d.covered.all {
		const reason = "it was there before the sidecar started, and is not the cluster's"
		d.replicator.warner.inPlace(d.path, reason, remedyImport)
		d.key.lose(api.NewProblem(api.CodeStateUnusable, "%s is not replicated: %s", d.path, reason))
	}
	d.covered = events
}

// dismissal says why a file's writes are not replicated, and what becomes of the file.
type dismissal struct {
	reason  string
	removes bool // also a file without such writes
	isLast  bool // there is no later round
}

// dismiss sets the writes in a file aside that the replicas do not have, and removes the file then. If it is to go and the service has
// it open, the error is dbfile.ErrOpen.
func (d *database) dismiss(how dismissal) error {
	events := d.eventsSoFar()
	d.key.noteAway(d.refusal != nil)
	err := d.dismissFile(how)
	if err == nil || errors.Is(err, dbfile.ErrOpen) {
		d.cover(events)
		d.setUnsettled(false)
		if !how.removes {
			return nil
		}
		return err
	}
	d.key.lose(api.NewProblem(api.CodeStateUnusable, "%s is not replicated: %s", d.path, how.reason))
	isBusy := errors.Is(err, dbdisk.ErrBusy) && !how.isLast
	mayPass := isBusy || err == errLater || errors.Is(err, dbformat.ErrChanged)
	if !mayPass && d.warned.isFirst(err.Error()) {
		d.replicator.warner.inPlace(d.path, "it may have writes that are not replicated, and cannot be set aside: "+err.Error(),
			"remove that cause, and keep this node running until this warning has ended")
	}
	return err
}

func (d *database) dismissFile(how dismissal) error {
	if err := d.open(); errors.Is(err, fs.ErrNotExist) {
		if _, isKnown := d.entry(); isKnown && !how.removes && !how.isLast {
			d.replicator.logger.Warn("the service has deleted a database whose key another node serves; that node still has it", "path", d.path)
			d.key.lose(api.NewProblem(api.CodeStateUnusable, "the deletion of %s is not replicated: another node serves its key", d.path))
		}
		d.forget()
		d.setWrong()
		return nil
	} else if err != nil {
		return err
	}
	if d.refusal == nil && !how.removes { // without a lock, which could be in the way of the service
		if changes, err := d.file.Changes(0); err == nil && changes == nil {
			return nil
		}
	}
	content, done, err := d.stored()
	defer done()
	if err != nil {
		return err
	}
	if err := d.file.Lock(how.wait()); err != nil {
		return err
	}
	isGone, err := d.dismissLocked(content, how)
	if d.file.Unlock(); isGone {
		d.forget()
	}
	return err
}

func (how dismissal) wait() time.Duration {
	if how.removes {
		return 0 // slotFiles.remove tries again
	}
	return backgroundWait
}

func (d *database) dismissLocked(content *keystate.Database, how dismissal) (isGone bool, err error) {
	loss, err := d.lossBy(content, how.reason, true)
	if err != nil {
		return false, err
	}
	if loss != nil && time.Since(d.kept.time) < copyInterval && !how.isLast {
		return false, errLater
	}
	if loss != nil {
		d.key.noteAway(true)
		d.setWrong()
		if isGone, err = d.setAside(*loss, true); err != nil || isGone {
			return isGone, err
		}
	}
	if loss == nil && content != nil && isLarge(content) && how.removes {
		return d.turnIntoStandby()
	}
	if !isLink(d.path) && (loss != nil || d.refusal != nil || how.removes) { // a link stays, for the file to return to its disk
		if err = d.file.Remove(); !errors.Is(err, dbfile.ErrOpen) {
			d.setWrong()
			return err == nil, err
		}
	}
	return false, errors.Join(err, d.keepStale(content))
}

// keepStale takes what a locked file has now as its known state, which is not one of the store's. Further writes are set aside again.
func (d *database) keepStale(content *keystate.Database) error {
	changes, err := d.file.Changes(backgroundWait)
	if errors.Is(err, dbformat.ErrDamaged) || errors.Is(d.refusal, dbformat.ErrDamaged) {
		d.giveUpContent()
		return d.put(content, pageSet{all: true})
	}
	if err != nil {
		return err
	}
	e, isKnown := d.entry()
	if e.Version == ledger.VersionLost { // it is set aside now, or equal to the store
		e.Version = ledger.VersionUnknown
		d.replicator.ledger.Put(d.name, e)
	}
	if changes != nil {
		if !changes.IsSame() || !isKnown {
			e.Version = ledger.VersionUnknown
			d.setWrong()
		}
		d.file.Accept(changes)
	}
	if changes != nil || d.refusal != nil || e.IsOffered {
		isStray := !isKnown || e.IsOffered || e.IsStray
		d.record(e.Version)
		d.replicator.ledger.Update(d.name, func(e *ledger.Entry) { e.CreatedAt, e.IsStray = 0, isStray }) // it is not offered again
	}
	return nil
}

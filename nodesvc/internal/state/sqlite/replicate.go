package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

const (
	// attemptsMax is how often changes are read again that the service has overwritten in the meantime.
	attemptsMax = 20
	// A file that is no sound database counts as damaged when nothing has written it for quietClosed, or for quietOpen if the writer
	// still has it open. Until then it may be on its way to become one.
	quietClosed = 200 * time.Millisecond
	quietOpen   = 10 * time.Second
)

var (
	errUnfinished = fmt.Errorf("%w: the file is being written", dbdisk.ErrBusy)
	errEmptied    = fmt.Errorf("%w: it was cut to 0 bytes; to empty a database, delete it", dbformat.ErrDamaged)
)

// replicate replicates what the service has committed, and reports whether there was anything.
func (d *database) replicate(ctx context.Context, c *change, wait time.Duration) (replicated bool, err error) {
	for range attemptsMax {
		events := d.eventsSoFar()
		if events.attributes == d.covered.attributes && d.isUntouched() {
			d.cover(events)
			return false, nil
		}
		replicated, err = d.replicateOnce(ctx, c, events, wait)
		if err == nil {
			d.noteWrites(replicated || events.writes != d.covered.writes)
			d.cover(events)
		}
		if !errors.Is(err, dbformat.ErrChanged) {
			return replicated, err
		}
	}
	return false, errUnfinished
}

func (d *database) replicateOnce(ctx context.Context, c *change, events eventCounts, wait time.Duration) (replicated bool, err error) {
	e, isKnown := d.entry()
	isStored := isKnown && e.Version != 0
	deletions := d.eventsSoFar().deletions
	if isStored && deletions != d.covered.deletions {
		if err := d.judgeDeletion(); err != nil {
			return false, err
		}
	}
	changes, err := d.changes(wait, !isStored)
	if err == nil && isStored && changes != nil && changes.PageCount() > 0 {
		err = d.judgeChanges(changes)
	}
	switch isMissing := errors.Is(err, fs.ErrNotExist); {
	case isStored && d.eventsSoFar().deletions != deletions: // it is not judged yet
		return false, dbformat.ErrChanged
	case err != nil && !isMissing:
		return false, err
	case changes != nil && changes.IsSame() && d.isEmptied(): // the service has only closed it
		d.file.Accept(changes)
		d.record(0)
		return false, nil
	case !isMissing && (changes == nil || changes.PageCount() > 0):
		replicated, err = d.replicateChanges(ctx, changes, e.Version, events.all != d.covered.all)
		if replicated && !isStored && c.isUnclaimed {
			d.replicator.ledger.Update(d.name, func(e *ledger.Entry) { e.CreatedAt = time.Now().UnixNano() })
		}
		return replicated, err
	case !isStored:
		d.forgetEmpty(isMissing)
		return false, nil
	case deletions != d.covered.deletions:
		return d.replicateDeletion(ctx)
	case isMissing:
		return false, errVanished
	default:
		return false, fmt.Errorf("cannot replicate %s: %w", d.path, errEmptied)
	}
}

// changes returns what the service has committed, or nil. If whole is set and there is anything, every page can be read. It waits for a
// file that is being written without SQLite.
func (d *database) changes(wait time.Duration, whole bool) (*dbfile.Changes, error) {
	for deadline := time.Now().Add(wait); ; {
		if err := d.open(); err != nil {
			return nil, err
		}
		changes, err := d.file.Changes(wait)
		if whole && changes != nil && !changes.AreWhole() {
			d.file.Forget()
			continue
		}
		e, _ := d.entry()
		isEmptied := changes != nil && changes.PageCount() == 0 && e.Mark.Size > 0 && d.eventsSoFar().deletions == d.covered.deletions
		if !isEmptied && !errors.Is(err, dbformat.ErrDamaged) {
			return changes, err
		}
		isOpen := d.activity.IsBeingWritten() && d.file.IsOpenElsewhere()
		d.replicator.tree.Drain() // the writer may have finished just now
		quiet := d.activity.Quiet()
		switch isAnswering := d.key.isAnswering(); {
		case !isAnswering && quiet > quietClosed && (!isOpen || quiet > quietOpen):
			return changes, err
		case time.Now().After(deadline) || wait < busyWait && (isOpen || isAnswering):
			return nil, errUnfinished
		}
		time.Sleep(quietClosed / 10)
	}
}

func (k *keyFiles) isAnswering() bool {
	k.replicator.mu.Lock()
	defer k.replicator.mu.Unlock()
	return k.answering > 0
}

// replicateChanges replicates pages, which may be nil, and the mode of the file. version is the store's before.
func (d *database) replicateChanges(ctx context.Context, changes *dbfile.Changes, version uint64, hadEvents bool) (replicated bool, err error) {
	store, info := d.replicator.config.Store, d.file.Info()
	if changes == nil && (!hadEvents || version == 0) {
		return false, nil
	}
	if d.storedMode == 0 {
		if d.storedMode, err = store.Mode(d.name); err != nil {
			return false, err
		}
	}
	if changes != nil || info.Mode != d.storedMode {
		if version, replicated, err = d.send(ctx, changes, info.Mode); err != nil {
			return false, err
		}
	}
	if changes != nil {
		d.file.Accept(changes)
		d.examineUse()
	}
	if changes != nil || info.Size >= standbySizeMin {
		d.record(version)
	}
	return replicated, nil
}

// examineUse looks at how the service uses a database that it has written.
func (d *database) examineUse() {
	d.preferLog()
	if d.file.IsCompared() && d.warned.isFirst("compared") {
		d.replicator.logger.Warn("a large database is read as a whole after each write; remove PRAGMA journal_mode from the service, or set it to WAL",
			"path", d.path)
	}
	if d.file.Info().Names > 1 && d.warned.isFirst("names") {
		d.replicator.warner.hardLink(d.path)
	}
}

func (d *database) preferLog() {
	r := d.replicator
	if d.file.UsesLocks() {
		r.usesLocks.Store(true)
	}
	if d.file.PreferLog(r.usesLocks.Load()) && !r.hasSwitched.Swap(true) {
		r.logger.Info("a database that is large or busy is switched to WAL mode; others may follow", "path", d.path)
	}
}

// forgetEmpty handles a file that is missing or has 0 bytes, of a database that the store does not have either.
func (d *database) forgetEmpty(isMissing bool) {
	if isMissing {
		d.forget()
		return
	}
	if changes, err := d.file.Changes(0); err == nil && changes != nil && changes.PageCount() == 0 {
		d.file.Accept(changes)
		d.record(0)
		d.replicator.ledger.Update(d.name, func(e *ledger.Entry) { e.IsOffered = true }) // it may be written after the key has moved
	}
}

// mayHaveWrites reports whether the file may differ from what was replicated.
func (d *database) mayHaveWrites() bool {
	if d.isUntouched() {
		return false
	} else if d.open() != nil {
		return true
	}
	changes, err := d.file.Changes(0)
	return err != nil || changes != nil || d.file.IsWriting() || d.eventsSoFar().all != d.covered.all
}

package sqlite

import (
	"context"
	"errors"
	"io/fs"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// send replicates pages, which may be nil, and the mode of the file. With mode 0 it deletes the database. It returns the new version.
func (d *database) send(ctx context.Context, changes *dbfile.Changes, mode fs.FileMode) (version uint64, sent bool, err error) {
	r := d.replicator
	if err := r.config.Files.Precede(ctx, d.name.Key); api.CodeOf(err) == api.CodeOutcomeUnknown {
		return 0, false, lateError{err}
	} else if err != nil {
		return 0, false, err
	}
	r.mu.Lock()
	if r.caches.isFenced(d.name.Key) {
		r.caches.makeDue(d.name.Key)
		r.mu.Unlock()
		return 0, false, errFenced
	}
	d.isSending = true
	applies, isOutdated := d.applies, d.isOutdated
	r.mu.Unlock()
	ctx = d.withReserve(ctx, changes, mode)
	hasPages := false
	if err = errUndone(); !isOutdated {
		err = r.node.UpdateParts(ctx, d.name.Key, r.config.Store.Stamped(d.name.Slot, d.name.Key, r.stats.counted(d.records(changes, mode, &hasPages), &sent)))
	}
	info, infoErr := r.config.Store.Info(d.name)
	r.mu.Lock()
	defer r.mu.Unlock()
	d.isSending = false
	if err == nil && hasPages {
		applies++
	}
	if err = errors.Join(err, infoErr); d.applies != applies { // the store has a change that is not known to be this one
		d.isOutdated = true
		return 0, false, errors.Join(ignoreChanged(err), errUndone())
	}
	if err == nil {
		d.wrong, d.storedMode = pageSet{}, mode
	}
	return info.Version, sent && err == nil, err
}

// withReserve lets a change go on while a disk is nearly full, if it deletes or shrinks the database. VACUUM needs room for its pages first.
func (d *database) withReserve(ctx context.Context, changes *dbfile.Changes, mode fs.FileMode) context.Context {
	if mode == 0 {
		return fulldisk.Freeing(ctx)
	}
	stored, err := d.replicator.config.Store.Info(d.name)
	if err == nil && changes != nil && int64(changes.PageCount())*int64(changes.PageSize()) < stored.Size {
		return fulldisk.Borrowing(ctx)
	}
	return ctx
}

// lateError says that the key's other files wait for the replicas. The change waits with them, as it does for an open transaction.
type lateError struct{ error }

// Is has errors.Is report dbdisk.ErrBusy.
func (lateError) Is(target error) bool { return target == dbdisk.ErrBusy }

func ignoreChanged(err error) error {
	if errors.Is(err, dbformat.ErrChanged) {
		return nil
	}
	return err
}

// records yields the records of a change. hasPages is set if some of them are about the database itself.
func (d *database) records(changes *dbfile.Changes, mode fs.FileMode, hasPages *bool) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if changes != nil || mode == 0 {
			for record, err := range d.replicator.config.Store.Records(d.name, orNil(changes)) {
				if err == nil && changes != nil {
					err = changes.Check()
				}
				if *hasPages = true; !yield(record, err) || err != nil {
					return
				}
			}
		}
		if changes != nil && !*hasPages {
			if err := changes.Check(); err != nil {
				yield(nil, err)
				return
			}
		}
		if mode != d.storedMode || mode == 0 && *hasPages {
			yield(keystate.ModeRecord(d.name, mode), nil)
		}
	}
}

// orNil returns changes as an interface that is nil if they are.
func orNil(changes *dbfile.Changes) keystate.Changes {
	if changes == nil {
		return nil
	}
	return changes
}

// replicateDeletion deletes the database on all replicas, unless it has vanished with its directory.
func (d *database) replicateDeletion(ctx context.Context) (replicated bool, err error) {
	if stamp, err := dbfile.StampOf(d.path); err == nil && stamp.Size > 0 {
		return false, dbformat.ErrChanged // another file has taken its place
	}
	if _, replicated, err = d.send(ctx, nil, 0); err == nil {
		d.forget()
		dbfile.RemoveEmptyLog(d.path)
	}
	return replicated, err
}

package sqlite

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// wake makes the files ready for requests: it puts them in place, and checks small ones for damage. If the key is not awake
// afterwards, the caller tries again. The caller has the turn.
func (k *keyFiles) wake(held context.Context) error {
	r := k.replicator
	if err := r.config.Pattern.Check(k.slot.number, k.key, "x"); err != nil {
		return api.NewProblem(api.CodeBadKey, "%v, and the service keeps a file for each key", err)
	}
	if err := k.checkWatched(); err != nil {
		return err
	}
	if k.currentPhase() == keyUnplaced {
		if err := k.place(busyWait); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(k.list(), (*database).hasStrayDeletion) { // first it is replicated, or the database is put back
		if _, err := k.serve(r.Lasting(held), busyWait); err != nil && k.currentPhase() != keyUnplaced {
			return api.NewProblem(api.CodeServiceUnhealthy, "%v", err)
		}
	}
	if err := k.checkOrphans(); err != nil || k.currentPhase() != keyPlaced {
		return err
	}
	k.removeEmptied()
	for _, d := range k.list() {
		if err := d.wake(held); err != nil {
			return placeProblem(err)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.phase == keyPlaced && !slices.ContainsFunc(k.databases, (*database).isStray) {
		k.phase = keyAwake
	}
	return nil
}

func (d *database) wake(held context.Context) error {
	if e, isKnown := d.entry(); !isKnown || e.Version == 0 || d.key.currentPhase() != keyPlaced {
		return nil
	}
	if err := d.open(); errors.Is(err, fs.ErrNotExist) {
		return nil // the next round finds out why
	} else if dbdisk.IsUnreadable(err, d.path) {
		return d.refuse(held, err)
	} else if err != nil {
		return err
	}
	if d.file.Info().Size > dbfile.SmallMax {
		d.preferLog()
		d.file.Follow()
	}
	d.verifyAfterRest(held)
	if r := d.replicator; r.openFiles.Load() > 2*r.openMax {
		d.rest()
	}
	return nil
}

// place makes the files equal to the replicated state, except for new commits. The caller has the turn.
func (k *keyFiles) place(wait time.Duration) error {
	r := k.replicator
	r.mu.Lock()
	unplacings := k.unplacings
	r.mu.Unlock()
	if err := k.find(); err != nil {
		return placeProblem(err)
	}
	hasChanged, failure := false, error(nil)
	for _, d := range k.list() {
		err := d.takeWrong(func(content *keystate.Database, wrong pageSet, isOutdated bool) error {
			changed, err := d.place(content, wrong, isOutdated, wait)
			if changed {
				hasChanged = true
				r.mu.Lock()
				r.caches.Replaced(k.key)
				r.mu.Unlock()
			}
			return err
		})
		if err != nil { // the others may have writes to be set aside
			if failure = cmp.Or(failure, err); d.isFirst(err.Error()) {
				r.logger.Error("cannot put a database in place", "path", d.path, "error", err)
			}
		} else if d.setUnsettled(false); r.openFiles.Load() > 2*r.openMax {
			d.rest()
		}
	}
	if failure != nil {
		return placeProblem(failure)
	}
	if hasChanged {
		r.stats.placed.Add(1)
	}
	k.placed(unplacings, hasChanged)
	return nil
}

// placed ends a placing, and gives the key its state. unplacings is the key's count from when the placing began.
func (k *keyFiles) placed(unplacings uint64, hasChanged bool) {
	r := k.replicator
	entries := r.ledger.OfKey(k.slot.number, k.key)
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.unplacings == unplacings {
		k.phase = keyPlaced
	}
	r.caches.Placed(k.key, entries)
	state := uint64(0)
	for _, e := range entries {
		state = max(state, e.State)
	}
	if hasChanged && k.slot.state <= max(state, k.state) {
		k.slot.isOutdated = true
	}
	if hasChanged || state == 0 || k.state != 0 { // it was unplaced while in memory, which has ended its requests
		state = k.slot.currentState()
	}
	k.state = state
	for _, e := range entries {
		r.ledger.Update(keystate.Name{Slot: k.slot.number, Key: k.key, File: e.File}, func(e *ledger.Entry) { e.State = state })
	}
}

// place makes the file equal to the replicated state, unless all that differs are new commits. It reports whether it has changed it.
func (d *database) place(content *keystate.Database, wrong pageSet, isOutdated bool, wait time.Duration) (hasChanged bool, err error) {
	d.mode = 0
	d.setVerification(verificationNone)
	d.setLarge(content)
	if isCurrent, err := d.isCurrent(content, isOutdated); err != nil {
		return false, err
	} else if isCurrent {
		return false, d.placeMode()
	}
	for range attemptsMax {
		if err = d.restore(content, wrong, wait); dbdisk.IsUnreadable(err, d.path) {
			err = d.replaceUnreadable(content, err)
		}
		if !errors.Is(err, fs.ErrExist) && !errors.Is(err, dbformat.ErrChanged) {
			break // otherwise the service has made another file meanwhile
		}
	}
	return true, err
}

// placeMode gives a file whose content is current the store's mode, unless the service has just set another one. A change of the mode
// alone does not change the version.
func (d *database) placeMode() error {
	info, err := os.Stat(d.path)
	if err != nil || d.eventsSoFar().attributes != d.covered.attributes {
		return nil
	}
	mode, err := d.replicator.config.Store.Mode(d.name)
	if mode != 0 && mode != info.Mode().Perm() {
		_ = os.Chmod(d.path, mode) // only the file's owner may
	}
	return err
}

// isCurrent reports whether the service's changes to the file, if there are any, were made to what the store has now.
func (d *database) isCurrent(content *keystate.Database, isOutdated bool) (bool, error) {
	e, isKnown := d.entry()
	switch {
	case d.refusal != nil || d.isForeign():
		return false, nil
	case !isKnown:
		return content == nil, nil
	}
	if _, err := os.Stat(d.path); errors.Is(err, fs.ErrNotExist) {
		if d.replicator.tree.DrainRemoval(d.path); d.eventsSoFar().deletions == d.covered.deletions {
			return false, nil
		}
	}
	version := uint64(0)
	switch {
	case content == nil && (e.Version == 0 || e.IsOffered && e.Mark.Sum == 0):
	case content == nil:
		return false, nil
	case e.Version == content.Version() && !isOutdated:
		return true, nil
	case e.Mark.Sum == 0 || dbformat.SizeOf(content) > dbfile.SmallMax && d.activity.IsUnchanged():
		return false, nil
	default:
		if sum, err := pagehash.Sum(content); err != nil || sum != e.Mark.Sum {
			return false, err
		}
		version = content.Version()
	}
	d.replicator.ledger.Update(d.name, func(e *ledger.Entry) { e.Version, e.IsOffered = version, false })
	return true, nil
}

// restore makes the file equal to content, or removes it if that is nil. What the replicas lack is set aside before.
func (d *database) restore(content *keystate.Database, wrong pageSet, wait time.Duration) error {
	if dbdisk.IsUnreadable(d.refusal, d.path) { // the pages that would be read below may be others
		return d.refusal
	}
	_, isKnown := d.entry()
	if err := d.open(); errors.Is(err, fs.ErrNotExist) {
		if isKnown {
			wrong = pageSet{all: true} // those were of the file, not of a standby
		}
		return d.create(content, wrong)
	} else if err != nil {
		return err
	}
	if err := d.lock(wait); err != nil {
		return err
	}
	isGone, err := d.overwrite(content, wrong, isKnown)
	if d.file.Unlock(); !isGone || err != nil {
		return err
	}
	return d.create(content, pageSet{all: true})
}

// lock locks the open file. For a connection that keeps its lock between transactions it waits only once.
func (d *database) lock(wait time.Duration) error {
	if d.warned[warnedOfLock] {
		if err := d.file.KeptLocked(); err != nil {
			return err
		}
	}
	err := d.file.Lock(wait)
	if errors.Is(err, dbformat.ErrUnsupported) && wait >= busyWait && d.isFirst(warnedOfLock) {
		d.replicator.warnInPlace(d.path, "it is outdated, and requests for its key fail: "+err.Error(), "remove that cause, and restart the service")
	}
	return err
}

// overwrite writes content into the locked file. It removes the file instead if that is not to be overwritten and no connection has it
// open. A connection would go on with the removed file, so for it the database is emptied.
func (d *database) overwrite(content *keystate.Database, wrong pageSet, isKnown bool) (isGone bool, err error) {
	loss, err := d.lossBy(content, reasonInTheWay, wrong.all)
	if err != nil {
		return false, err
	}
	mayGo := content == nil || !isKnown && loss != nil
	if loss != nil {
		if isGone, err = d.setAside(*loss, mayGo); err != nil {
			return false, err
		}
	}
	d.giveUp()
	if mayGo && !isGone {
		if err = d.file.Remove(); !errors.Is(err, dbfile.ErrOpen) {
			return err == nil, err
		}
	}
	if isGone {
		return true, nil
	}
	mayDifferAnywhere := loss != nil && (loss.Kind == api.FileDamaged || loss.Remedy == remedyMissed || loss.Remedy == remedyLost)
	if !isKnown || mayDifferAnywhere {
		wrong = pageSet{all: true}
	}
	return false, d.put(content, wrong)
}

// put makes the locked file equal to content, or empties it.
func (d *database) put(content *keystate.Database, wrong pageSet) error {
	if content == nil {
		if err := d.file.Put(btree.Empty(d.file.PageSize()), nil); err != nil {
			return err
		}
		d.record(0)
	} else {
		mode, err := d.replicator.config.Store.Mode(d.name)
		if err == nil {
			err = d.file.Put(content, wrong.sorted())
		}
		if err != nil {
			return err
		}
		if mode != 0 && mode != d.file.Info().Mode {
			_ = os.Chmod(d.path, mode) // only the file's owner may
		}
		d.record(content.Version())
	}
	d.notePut(content == nil || wrong.all || dbformat.SizeOf(content) <= dbfile.SmallMax)
	d.replicator.forgetForeign(d.name)
	return d.removeStandby()
}

// create makes the file, which does not exist: from the standby of a large database, if there is one.
func (d *database) create(content *keystate.Database, wrong pageSet) error {
	r := d.replicator
	if isLink(d.path) { // it leads nowhere
		if err := os.Remove(d.path); err != nil {
			return err
		}
	}
	r.tree.Drain()
	d.cover(d.eventsSoFar())
	if d.forget(); content == nil {
		return d.removeStandby()
	}
	mode, err := r.config.Store.Mode(d.name)
	if err = errors.Join(err, makeDirectory(filepath.Dir(d.path))); err != nil {
		return err
	}
	if err := d.key.checkWatched(); err != nil { // a new directory gets its watch before the service can delete the file
		return err
	}
	mark, err := d.moveFromStandby(content, wrong, mode)
	if errors.Is(err, fs.ErrNotExist) {
		mark, err = dbfile.Create(d.path, mode, content)
	}
	if err == nil {
		r.ledger.Put(d.name, ledger.Entry{Mark: mark, Version: content.Version(), Standing: audit.Audited})
		d.noted = mark.Stamp
	}
	return err
}

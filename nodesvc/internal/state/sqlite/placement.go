package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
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

// takeWrong calls correct with the pages in which the file may be wrong, and with what the store has, or nil. The store is read second:
// a record in between would otherwise count as corrected. After an error, any page may be wrong.
func (d *database) takeWrong(correct func(content *keystate.Database, wrong pageSet, isOutdated bool) error) error {
	d.replicator.mu.Lock()
	wrong, isOutdated := d.wrong, d.isOutdated
	d.wrong, d.isOutdated = pageSet{}, false
	d.replicator.mu.Unlock()
	content, done, err := d.stored()
	defer done()
	if err == nil {
		err = correct(content, wrong, isOutdated)
	}
	if err != nil {
		d.setWrong()
	}
	return err
}

// setWrong says that any page of the file may be wrong.
func (d *database) setWrong() {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	d.wrong, d.isOutdated = pageSet{all: true}, true
}

// place makes the file equal to the replicated state, unless all that differs are new commits. It reports whether it has changed it.
func (d *database) place(content *keystate.Database, wrong pageSet, isOutdated bool, wait time.Duration) (hasChanged bool, err error) {
	d.storedMode = 0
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
	d.giveUpContent()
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
	d.setCreating(true)
	defer d.setCreating(false)
	mark, err := d.placeStandby(content, wrong, mode)
	if errors.Is(err, fs.ErrNotExist) {
		mark, err = dbfile.Create(d.path, mode, content)
	}
	if err == nil {
		r.ledger.Put(d.name, ledger.Entry{Mark: mark, Version: content.Version(), Standing: audit.Audited})
		d.notedStamp = mark.Stamp
	}
	return err
}

// replaceUnreadable sets a database aside that cannot be read, and so not be repaired in place, and writes another file.
func (d *database) replaceUnreadable(content *keystate.Database, cause error) error {
	r := d.replicator
	e, _ := d.entry()
	orphans := findOrphans(r.config.Pattern, r.matcher, func(yield func(keystate.Name, ledger.Entry) bool) { yield(d.name, e) })
	if err := d.moveAside(d.path, cause.Error()); err != nil {
		r.warner.inPlace(d.path, fmt.Sprintf("%v, and it cannot be set aside: %v", cause, err), "check the disk, and stop this node")
		return cause
	}
	r.mu.Lock()
	r.orphans = append(r.orphans, orphans...)
	r.mu.Unlock()
	return d.create(content, pageSet{all: true})
}

package sqlite

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// database is one of a key's databases, whether it exists or not.
type database struct {
	replicator *Replicator
	key        *keyFiles
	name       keystate.Name
	path       string
	isLocal    bool
	activity   *dbfile.Activity

	// Only the goroutine that has the turn of the key uses these.
	file              *dbfile.File // nil: not open. It is set with the Replicator's lock
	refusal           error        // why the file's changes must not be replicated; nil: they may
	renamesAtOpen     uint64
	warned            warned
	covered           eventCounts  // the events whose writes are replicated, undone or set aside
	storedMode        fs.FileMode  // that the store has; 0: not known
	notedStamp        dbfile.Stamp // of the file, when its writes were last noted for the audit
	keptVersion       uint64       // see keepStored
	standbyStamp      dbfile.Stamp // as the sidecar has left the standby; zero: there is none, or it is from before this process
	kept              keptCopy
	unconfirmedOffers []uint64 // the sums of what was sent to the key's node, which may have taken it

	// The Replicator's lock guards these.
	events       eventCounts
	wave         *wave   // in which the file was last deleted
	applies      int     // records that have changed the database in the store
	isCreating   bool    // the sidecar is putting a file at the path
	isSending    bool    // records are being replicated that were made from the file
	wrong        pageSet // in which the store may differ from what was last accepted from the file, or put into it or its standby
	isOutdated   bool    // a record has changed the store that was not made from the file
	isLarge      bool    // the database needs a standby
	isUnsettled  bool    // the file has changes that wait for the slot, or the ledger does not know all about it
	verification verification
}

// newDatabase returns a database whose file is as the ledger says. The Replicator is locked.
func newDatabase(k *keyFiles, file string) *database {
	r := k.replicator
	d := &database{
		replicator: r, key: k, name: keystate.Name{Slot: k.slot.number, Key: k.key, File: file},
		path: r.config.Pattern.PathOf(k.slot.number, k.key, file), wrong: pageSet{all: true},
	}
	d.isLocal = r.config.Local.Has(d.path)
	e, _ := d.entry()
	d.activity, d.notedStamp = dbfile.NewActivity(e.Mark.Stamp, r.tree.Drain), e.Mark.Stamp
	if e.IsUnseen {
		d.refusal = errUnseen
		d.activity.Lose()
	}
	return d
}

func (d *database) entry() (ledger.Entry, bool) { return d.replicator.ledger.Get(d.name) }

// applied records that a record has changed the database. The Replicator is locked.
func (d *database) applied(numbers []uint32, isLarge bool) {
	d.applies++
	d.wrong.add(numbers)
	if d.isLarge = d.isLarge || isLarge; d.isLarge {
		d.key.slot.preparation.isBehind = true
	}
	if !d.isSending {
		d.isOutdated = true
		d.key.invalidate(errUndone())
	}
}

// isUntouched reports whether the file is closed and as the ledger says, or missing as it says.
func (d *database) isUntouched() bool {
	if d.file != nil || d.refusal != nil || !d.activity.IsUnchanged() {
		return false
	}
	e, isKnown := d.entry()
	stamp, err := dbfile.StampOf(d.path)
	if !isKnown {
		return errors.Is(err, fs.ErrNotExist) && !isLink(d.path)
	}
	events := d.eventsSoFar()
	return err == nil && stamp == e.Mark.Stamp && events.removals == d.covered.removals && (events.renames == d.covered.renames || !isLink(d.path))
}

// open opens the file that is at the path now.
func (d *database) open() error {
	events := d.eventsSoFar()
	if d.file != nil && events.renames == d.renamesAtOpen && !d.file.Replaced() {
		return nil
	}
	d.close()
	r := d.replicator
	if err := r.watchLink(d.path); err != nil {
		return err
	}
	e, isKnown := d.entry()
	if d.renamesAtOpen = events.renames; events.removals != d.covered.removals {
		e.Mark.Inode = 0 // a new file may have the inode of the deleted one, and the same file may have been written by another name
	}
	file, err := dbfile.Open(d.path, d.activity, e.Mark)
	if err != nil {
		if isKnown && errors.Is(err, fs.ErrNotExist) {
			r.tree.DrainRemoval(d.path) // the caller asks whether the service has deleted it
		}
		return err
	}
	r.openCount.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	d.file = file
	d.key.touch()
	return nil
}

func (d *database) close() {
	if d.file == nil {
		return
	}
	_ = d.file.Close() // it has written nothing that must be durable
	r := d.replicator
	r.openCount.Add(-1)
	r.mu.Lock()
	defer r.mu.Unlock()
	d.file = nil
	if k := d.key; !slices.ContainsFunc(k.databases, func(d *database) bool { return d.file != nil }) {
		r.recent.Remove(k.inRecent)
		k.inRecent = nil
	}
}

// record writes into the ledger that the open file has a version of the store's.
func (d *database) record(version uint64) {
	r := d.replicator
	e, isKnown := d.entry()
	if !isKnown {
		e.Standing = audit.Audited // no write is from before
	}
	r.mu.Lock()
	state := max(e.State, d.key.state)
	r.mu.Unlock()
	r.ledger.Put(d.name, ledger.Entry{
		Mark: d.file.Mark(), Version: version, UsedAt: time.Now().UnixNano(), Standing: e.Standing, State: state, CreatedAt: e.CreatedAt,
	})
	d.refusal = nil
	d.resolve()
}

// forget says that there is no file.
func (d *database) forget() {
	d.close()
	d.replicator.ledger.Remove(d.name)
	d.replicator.forgetForeign(d.name)
	d.replicator.audits.Forget(d.name)
	d.refusal, d.kept, d.unconfirmedOffers = nil, keptCopy{}, nil
	d.activity.Forget()
	d.setVerification(verificationNone)
}

// stored returns the database as the store has it, or nil. The caller calls done when it has read it.
func (d *database) stored() (content *keystate.Database, done func(), err error) {
	content, err = d.replicator.config.Store.Database(d.name)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
		return nil, func() {}, err
	}
	return content, func() { _ = content.Close() }, nil
}

func (d *database) setUnsettled(isUnsettled bool) {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	d.isUnsettled = isUnsettled
}

// setCreating says whether the events from now on are those of the sidecar, unless they are writes.
func (d *database) setCreating(isCreating bool) {
	d.replicator.tree.Drain()
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	d.isCreating = isCreating
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// makeDirectory creates a directory and its parents, with the mode and owner of the parent that exists.
func makeDirectory(path string) error {
	err := os.Mkdir(path, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		if err := makeDirectory(filepath.Dir(path)); err != nil {
			return err
		}
		if err = os.Mkdir(path, 0o700); errors.Is(err, fs.ErrExist) {
			return nil
		}
	}
	parent, statErr := os.Stat(filepath.Dir(path))
	if err = errors.Join(err, statErr); err != nil {
		return err
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dbfile.SetOwner(dir, parent, parent.Mode().Perm()), dir.Close())
}

// lock locks the open file. For a connection that keeps its lock between transactions it waits only once.
func (d *database) lock(wait time.Duration) error {
	if d.warned[warnedOfLock] {
		if err := d.file.KeptLocked(); err != nil {
			return err
		}
	}
	err := d.file.Lock(wait)
	if errors.Is(err, dbformat.ErrUnsupported) && wait >= busyWait && d.warned.isFirst(warnedOfLock) {
		d.replicator.warner.inPlace(d.path, "it is outdated, and requests for its key fail: "+err.Error(), "remove that cause, and restart the service")
	}
	return err
}

package sqlite

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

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
	file          *dbfile.File // nil: not open. It is set with the Replicator's lock
	refusal       error        // why the file's changes must not be replicated; nil: they may
	covered       eventCounts  // the events whose writes are replicated, undone or set aside
	mode          fs.FileMode  // that the store has; 0: not known
	noted         dbfile.Stamp // of the file, when its writes were last noted for the audit
	offered       []uint64     // the sums of what was sent to another node, which may have taken it
	kept          keptCopy
	keptVersion   uint64       // see keepStored
	standbyStamp  dbfile.Stamp // as the sidecar has left the standby; zero: there is none, or it is from before this process
	renamesAtOpen uint64
	warned        map[string]bool // by reason

	// The Replicator's lock guards these.
	events      eventCounts
	wrong       pageSet // in which the store may differ from what was last accepted from the file, or put into it or its standby
	applies     int     // records that have changed it in the store
	isOutdated  bool    // one of these was not made from the file
	isSending   bool    // records are being replicated that were
	isLarge     bool    // it needs a standby
	isUnsettled bool    // the file has changes that wait for the slot, or the ledger does not know all about it

	verification verification
	wave         *wave // in which the file was last deleted
}

// eventCounts count what the service has done to a database.
type eventCounts struct {
	all        uint64
	writes     uint64 // to any of its files
	answered   uint64 // writes while a request for the key was waiting for its response
	unsafe     uint64 // and one of these was not safe
	unanswered uint64 // writes while none was
	unvisited  uint64 // writes while no request or socket of the key was in the service
	doubtful   uint64 // writes while all such requests were safe or old, like long polls, and there were some for other keys
	attributes uint64 // changes of its mode or times
	renames    uint64 // a file has come to the path, or left it
	removals   uint64 // it has left
	deletions  uint64 // of the file, while the node served the key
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
	d.activity, d.noted = dbfile.NewActivity(e.Mark.Stamp, r.tree.Drain), e.Mark.Stamp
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

func (d *database) eventsSoFar() eventCounts {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	return d.events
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
	r.openFiles.Add(1)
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
	r.openFiles.Add(-1)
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
	d.refusal, d.kept, d.offered = nil, keptCopy{}, nil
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

func (d *database) setUnsettled(isUnsettled bool) {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	d.isUnsettled = isUnsettled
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

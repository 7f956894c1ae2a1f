package keydir

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/dirwatch"
	"github.com/stead-io/stead/nodesvc/keystate"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// ErrOutdated says that the store has another state of the key than the one from which the directory has changed.
var ErrOutdated = errors.New("the state of the key was changed elsewhere")

// Refusal is the error for a path that cannot be replicated.
type Refusal struct {
	Path   string // below the key's directory
	Reason error
	Remedy string
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("%s cannot be replicated: %s; %s", r.Path, safedir.WithoutDescriptors(r.Reason.Error()), r.Remedy)
}

func (r *Refusal) Unwrap() error { return r.Reason }

const remedyExclude = "change that, or leave it out with --exclude"

// Directory is the directory of a key while a program may use it. Cut, Audit, Expire, Fill, MayChange, MayCommit, Recheck, Tidy and Close are
// called one at a time; the other methods, at any time.
type Directory struct {
	host     *Host
	slot     api.Slot
	key      []byte
	path     string
	root     *safedir.Dir
	rootInfo fs.FileInfo
	guard    string // its path; empty: there is none
	restores uint64 // of the slot, before the directory was placed

	index   *index
	stamps  *stamps
	hashes  map[keystate.FileID][]uint64 // of the stored pages of plain files, as far as they were needed
	watches map[string]*dirwatch.Watch
	writers map[string]*writer // of the plain files that are open for writing
	notes   fileNotes

	grown     int64     // bytes, see checkGrowth
	deletedAt time.Time // when a cut has last retained files
	// recall returns what the last listing of all files has said of one, or nil. It is nil unless that was made while no program ran.
	recall func(name string) fs.FileInfo

	isUnaudited atomic.Bool // a round has not ended
	events
}

// Place makes a key's directory equal to the store, and begins to watch it. It is empty if the store has none. The caller calls Close.
func (h *Host) Place(slot api.Slot, key []byte) (*Directory, error) {
	return h.open(slot, key, func(p *placement) error {
		p.isWake = true
		p.isRewake = h.wasComparedLately(key)
		if err := p.run(); err != nil {
			return err
		}
		p.noteComparison()
		return nil
	})
}

// PlaceUnverified is Place for a caller that gives the files to no program. It trusts their stamps.
func (h *Host) PlaceUnverified(slot api.Slot, key []byte) (*Directory, error) {
	return h.open(slot, key, (*placement).run)
}

func (h *Host) open(slot api.Slot, key []byte, prepare func(*placement) error) (_ *Directory, err error) {
	restores := h.restoresOf(slot)
	p, err := h.newGuarded(slot, key)
	if err != nil {
		return nil, err
	}
	defer p.close()
	if err := prepare(p); err != nil {
		return nil, err
	}
	d := &Directory{
		host: h, slot: slot, key: key, path: p.data, restores: restores, index: p.stored.index, stamps: p.stamps,
		hashes: make(map[keystate.FileID][]uint64), watches: make(map[string]*dirwatch.Watch), writers: make(map[string]*writer),
		notes: make(fileNotes, len(p.unverified)), guard: p.guard, events: newEvents(p.stored.index.version),
	}
	for name := range p.unverified {
		d.notes[name] = fileNote{isUnverified: true}
	}
	if listed := p.unchanged; !p.isWake && !h.isShared() {
		d.recall = func(name string) fs.FileInfo { return listed[name] }
	}
	for _, name := range p.missed {
		d.addMark(name, markLost)
	}
	if d.root, err = safedir.Trusted.Sub(d.path); err != nil {
		return nil, err
	}
	if err := d.watchAll(); err != nil {
		d.Close()
		return nil, err
	}
	if h.isShared() { // the service may have written before the watch began
		d.addMark(".", markNamed)
	}
	if standing := d.stamps.standing(); standing != audit.Audited {
		h.config.Audits.Found(d.auditName(), standing)
		d.isUnaudited.Store(true)
	}
	h.opened.Store(string(key), d)
	return d, nil
}

func (d *Directory) watchAll() (err error) {
	if d.rootInfo, err = d.root.Lstat("."); err != nil {
		return err
	}
	kept, _ := d.host.marks.LoadAndDelete(string(d.key))
	marks, _ := kept.(map[string]dbfile.Mark)
	for name, placed := range d.stamps.files {
		switch kind := d.index.entries[name].kind; {
		case kind == kindDatabase:
			isUnwritten := placed.stamp == databaseStamp(d.root, name)
			if db := d.addDatabase(name, placed.stamp, isUnwritten && placed.isExact); isUnwritten && marks[name].Stamp == placed.ofDatabase() {
				db.known = marks[name]
			}
		case kind == kindDirectory || name == ".":
			dir, err := d.watch(name)
			if err != nil && d.host.isShared() {
				continue // the first cut finds out why
			} else if err != nil {
				return &Refusal{name, err, remedyExclude}
			}
			_ = dir.Close()
		}
	}
	return nil
}

// Path returns the path of the directory.
func (d *Directory) Path() string { return d.path }

// IsSandboxed reports whether the directory was written in a sandbox. No cut runs.
func (d *Directory) IsSandboxed() bool { return d.index.form == formSandboxed }

// Check returns ErrOutdated unless the store has what the directory was placed with, or its last cut.
func (d *Directory) Check() error {
	d.mu.Lock()
	before := d.version
	d.mu.Unlock()
	version, err := d.host.config.Store.DirectoryVersion(d.slot, d.key)
	if err != nil {
		return err
	}
	d.mu.Lock()
	isOwn := before == versionPending || before != d.version || before == version
	d.mu.Unlock()
	if !isOwn || d.host.restoresOf(d.slot) != d.restores {
		return ErrOutdated
	}
	return nil
}

// MayChange reports whether a cut may find something although Changed has not said so.
func (d *Directory) MayChange() bool {
	d.mu.Lock()
	isMarked := len(d.marks) > 0
	d.mu.Unlock()
	mayVanish := time.Since(d.deletedAt) < ReturnWindow // the removal of the directory itself has no event
	return isMarked || mayVanish || len(d.writers) > 0 || d.MayCommit()
}

// MayCommit reports whether the last cut has found a transaction that can commit without another event.
func (d *Directory) MayCommit() bool {
	return slices.ContainsFunc(d.openDatabases(), (*database).isWriting)
}

// Recheck reports whether a cut should precede a request that may write, because its write would hide damage:
// see dbfile.File.Recheck.
func (d *Directory) Recheck() (isDue bool) {
	for _, db := range d.openDatabases() {
		isDue = db.file.Recheck() || isDue
	}
	return isDue
}

// Fill replaces all files by those that are in another directory of the same file system, which is gone afterwards. No program runs.
func (d *Directory) Fill(from string) error {
	d.recall = nil
	d.unwatchAll()
	d.root.Close()
	err := errors.Join(d.host.config.Trash.Discard(safedir.Trusted, d.path, d.key), safedir.Trusted.Rename(from, safedir.Trusted, d.path))
	if err != nil {
		return err
	}
	if d.root, err = safedir.Trusted.Sub(d.path); err == nil {
		d.rootInfo, err = d.root.Lstat(".")
	}
	d.note(".", "", dirwatch.Overflow)
	return err
}

func (d *Directory) unwatchAll() {
	for _, watch := range d.watches {
		d.host.watches.Remove(watch)
	}
	clear(d.watches)
	for _, db := range d.allDatabases() {
		d.dropDatabase(db.name)
	}
}

// forkWait is how long a database may seem open after its program has ended: a child of this process has our descriptors until its exec.
// If the log stayed, the next placement would miss its commits without checksums, and set the database aside.
const forkWait = 250 * time.Millisecond

// Tidy leaves each database as one file, unless it has hard links or a process has it open; then its stamp is not exact. The last cut has
// replicated the directory.
func (d *Directory) Tidy() {
	began := time.Now()
	for _, db := range d.allDatabases() {
		known := d.stamps.files[db.name]
		if info, err := d.root.Lstat(db.name); err != nil || isAlone(d.root, db.name) || namesOf(info) > 1 || db.file == nil && d.openDatabase(db, info) != nil {
			continue
		}
		for db.file.Tidy() == nil && !d.host.isShared() && databaseStamp(d.root, db.name).logSize > 0 && time.Since(began) < forkWait {
			time.Sleep(forkWait / 100)
		}
		if d.closeDatabase(db); db.activity.IsUnchanged() && stampOfDatabase(db.known.Stamp) != known.stamp {
			d.stamps.set(db.name, stamped{stamp: stampOfDatabase(db.known.Stamp), tag: known.tag})
			d.stamps.flush()
			d.NoteWrite()
		}
	}
}

// Sleep is Close for a directory whose program has ended, and that the last cut has replicated.
func (d *Directory) Sleep() {
	d.Tidy()
	databases, marks := d.allDatabases(), make(map[string]dbfile.Mark)
	d.Close()
	for name, known := range d.stamps.files {
		known.isExact = !d.host.isShared() || time.Since(time.Unix(0, known.changed)).Abs() > restAfter // a write now may leave the stamp
		if d.host.isShared() && d.writers[name] != nil {                                                // it may be mapped
			known.size = sizeUnread
		}
		d.stamps.files[name] = known
	}
	for _, db := range databases {
		known := d.stamps.files[db.name]
		if known.isExact = isAlone(d.root, db.name); !db.activity.IsUnchanged() { // also if a transaction was open
			known.size = sizeUnread
		} else if !known.isExact && d.host.isShared() {
			marks[db.name] = db.known
		}
		d.stamps.files[db.name] = known
	}
	if len(marks) > 0 {
		d.host.marks.Store(string(d.key), marks)
	}
	_ = d.stamps.save() // otherwise files are compared
}

// Close ends the watch. The caller then calls Host.Clean, unless nothing has changed since the last cut.
func (d *Directory) Close() {
	d.host.opened.CompareAndDelete(string(d.key), d)
	d.unwatchAll()
	d.stamps.close()
	d.root.Close()
}

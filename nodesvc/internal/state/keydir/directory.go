package keydir

import (
	"io/fs"
	"slices"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/outside"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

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

	index   *dirstore.Index
	stamps  *filestat.Stamps
	hashes  map[keystate.FileID][]uint64 // of the stored pages of plain files, as far as they were needed
	watches map[string]*dirwatch.Watch
	writers map[string]*writer // of the plain files that are open for writing
	notes   fileNotes
	touched touches
	outside *outside.Files // nil: no image runs, or one without volumes

	hasSoughtAttributes bool // see markUnstoredAttributes

	grown     int64      // bytes, see cut.allow
	extended  []extended // see recheck.go
	deletedAt time.Time  // when a cut has last retained files
	// recall returns what the last listing of all files has said of one, or nil. It is nil unless that was made while no program ran.
	recall func(name string) fs.FileInfo

	isUnaudited atomic.Bool // a round has not ended
	events
}

// Place makes a key's directory equal to the store, and begins to watch it. It is empty if the store has none. The caller calls Close.
func (h *Host) Place(slot api.Slot, key []byte) (*Directory, error) {
	return h.open(slot, key, h.Placer.ForProgram)
}

// PlaceUnverified is Place for a caller that gives the files to no program. It trusts their stamps.
func (h *Host) PlaceUnverified(slot api.Slot, key []byte) (*Directory, error) {
	return h.open(slot, key, h.Placer.ForAudit)
}

// OpenLastCopy opens a directory of which localdirs.Set.IsLastCopy is true. The next cut replicates all of its files.
func (h *Host) OpenLastCopy(slot api.Slot, key []byte) (*Directory, error) {
	return h.open(slot, key, h.Placer.AsLastCopy)
}

func (h *Host) open(slot api.Slot, key []byte, prepare func(api.Slot, []byte) (*place.Placed, error)) (*Directory, error) {
	restores := h.restoresOf(slot)
	placed, err := prepare(slot, key)
	if err != nil {
		return nil, err
	}
	d := h.newDirectory(slot, key, placed)
	d.restores = restores
	if d.root, err = safedir.Trusted.Sub(d.path); err != nil {
		return nil, err
	}
	if err := d.watchAll(); err != nil {
		d.Close()
		return nil, err
	}
	if h.Local.IsShared() { // the service may have written before the watch began
		d.addMark(".", markNamed)
	}
	if standing := d.stamps.Standing(); standing != audit.Audited {
		h.Local.Config.Audits.Found(d.auditName(), standing)
		d.isUnaudited.Store(true)
	}
	h.opened.Store(string(key), d)
	return d, nil
}

func (h *Host) newDirectory(slot api.Slot, key []byte, placed *place.Placed) *Directory {
	d := &Directory{
		host:    h,
		slot:    slot,
		key:     key,
		path:    h.Local.DataOf(slot, key),
		guard:   placed.Guard,
		index:   placed.Index,
		stamps:  placed.Stamps,
		hashes:  make(map[keystate.FileID][]uint64),
		watches: make(map[string]*dirwatch.Watch),
		writers: make(map[string]*writer),
		notes:   make(fileNotes, len(placed.Unverified)),
		events:  newEvents(placed.Index.Version),
	}
	for name := range placed.Unverified {
		d.notes[name] = fileNote{isUnverified: true}
	}
	if listed := placed.Listed; listed != nil {
		d.recall = func(name string) fs.FileInfo { return listed[name] }
	}
	for _, name := range placed.Missed {
		d.addMark(name, markLost)
	}
	return d
}

func (d *Directory) watchAll() (err error) {
	if d.rootInfo, err = d.root.Lstat("."); err != nil {
		return err
	}
	kept, _ := d.host.marks.LoadAndDelete(string(d.key))
	marks, _ := kept.(map[string]dbfile.Mark)
	for name, placed := range d.stamps.Files {
		switch kind := d.index.Entries[name].Kind; {
		case kind == dirstore.KindDatabase:
			isUnwritten := placed.Stamp == filestat.DatabaseStamp(d.root, name)
			if db := d.addDatabase(name, placed.Stamp, isUnwritten && placed.IsExact); isUnwritten && marks[name].Stamp == placed.OfDatabase() {
				db.known = marks[name]
			}
		case kind == dirstore.KindDirectory || name == ".":
			dir, err := d.watch(name)
			if err != nil && d.host.Local.IsShared() {
				continue // the first cut finds out why
			} else if err != nil {
				return &localdirs.Refusal{Path: name, Reason: err, Remedy: remedyExclude}
			}
			_ = dir.Close()
		}
	}
	return nil
}

// Path returns the path of the directory.
func (d *Directory) Path() string { return d.path }

// IsSandboxed reports whether the directory was written in a sandbox. No cut runs.
func (d *Directory) IsSandboxed() bool {
	return d.index.Form == dirstore.FormSandboxed || d.index.Form == dirstore.FormImage
}

// Check returns localdirs.ErrOutdated unless the store has what the directory was placed with, or its last cut.
func (d *Directory) Check() error {
	d.mu.Lock()
	before := d.version
	d.mu.Unlock()
	version, err := d.host.Local.Config.Store.DirectoryVersion(d.slot, d.key)
	if err != nil {
		return err
	}
	d.mu.Lock()
	isOwn := before == versionPending || before != d.version || before == version
	d.mu.Unlock()
	if !isOwn || d.host.restoresOf(d.slot) != d.restores {
		return localdirs.ErrOutdated
	}
	return nil
}

// MayChange reports whether a cut may find something although Changed has not said so.
func (d *Directory) MayChange() bool {
	d.mu.Lock()
	isMarked := len(d.marks) > 0
	d.mu.Unlock()
	mayVanish := time.Since(d.deletedAt) < localdirs.ReturnWindow // the removal of the directory itself has no event
	mayChangeOutside := d.outside != nil && d.outside.MayChange()
	return isMarked || mayVanish || mayChangeOutside || len(d.writers) > 0 || len(d.touched.names) > 0 || d.MayCommit()
}

// MayCommit reports whether the last cut has found a transaction that can commit without another event.
func (d *Directory) MayCommit() bool {
	return slices.ContainsFunc(d.openDatabases(), (*database).isWriting)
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

// Close ends the watch. The caller then calls place.Placer.Clean, unless nothing has changed since the last cut.
func (d *Directory) Close() {
	d.host.opened.CompareAndDelete(string(d.key), d)
	d.unwatchAll()
	if d.outside != nil {
		d.outside.Close()
	}
	d.stamps.Close()
	d.root.Close()
}

// Version returns the version of the key's index in the store, as of the last cut. It is 0 if the store has no directory.
func (d *Directory) Version() uint64 { return d.index.Version }

package keydir

import (
	"io/fs"
	"slices"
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

// Directory is the directory of a key while a program may use it. Cut, Audit, Expire, Fill, MayChange, MayCommit, Recheck, Tidy, Close and
// the methods in rewrite.go are called one at a time; the other methods, at any time.
type Directory struct {
	host     *Host
	tree     tree
	events   events
	baseline baseline
	outside  *outside.Files // nil: no image runs, or one without volumes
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
	d.baseline.restores = restores
	if d.tree.root, err = safedir.Trusted.Sub(d.tree.path); err != nil {
		return nil, err
	}
	if err := d.watchAll(); err != nil {
		d.Close()
		return nil, err
	}
	if h.Local.IsShared() { // the service may have written before the watch began
		d.events.addMark(".", markNamed)
	}
	if standing := d.baseline.stamps.Standing(); standing != audit.Audited {
		h.Local.Config.Audits.Found(d.tree.name(), standing)
		d.baseline.isUnaudited.Store(true)
	}
	h.opened.Store(string(key), d)
	return d, nil
}

func (h *Host) newDirectory(slot api.Slot, key []byte, placed *place.Placed) *Directory {
	d := &Directory{host: h}
	d.tree = tree{
		host: h, events: &d.events,
		slot: slot, key: key, path: h.Local.DataOf(slot, key), guard: placed.Guard, watches: make(map[string]*dirwatch.Watch),
	}
	d.events = events{
		host: h, index: placed.Index, version: placed.Index.Version,
		changed: make(chan struct{}, 1), written: make(chan struct{}, 1), marks: make(map[string]mark),
		databases: make(map[string]*database), unlinked: make(map[string]*database),
	}
	d.baseline = baseline{
		host: h, tree: &d.tree, events: &d.events,
		index: placed.Index, stamps: placed.Stamps, hashes: make(map[keystate.FileID][]uint64), writers: make(map[string]*writer),
		notes: make(fileNotes, len(placed.Unverified)),
	}
	for name := range placed.Unverified {
		d.baseline.notes[name] = fileNote{isUnverified: true}
	}
	if listed := placed.Listed; listed != nil {
		d.tree.recall = func(name string) fs.FileInfo { return listed[name] }
	}
	for _, name := range placed.Missed {
		d.events.addMark(name, markLost)
	}
	return d
}

func (d *Directory) watchAll() (err error) {
	if d.tree.rootInfo, err = d.tree.root.Lstat("."); err != nil {
		return err
	}
	kept, _ := d.host.marks.LoadAndDelete(string(d.tree.key))
	marks, _ := kept.(map[string]dbfile.Mark)
	for name, placed := range d.baseline.stamps.Files {
		switch kind := d.baseline.index.Entries[name].Kind; {
		case kind == dirstore.KindDatabase:
			isUnwritten := placed.Stamp == filestat.DatabaseStamp(d.tree.root, name)
			if db := d.addDatabase(name, placed.Stamp, isUnwritten && placed.IsExact); isUnwritten && marks[name].Stamp == placed.OfDatabase() {
				db.known = marks[name]
			}
		case kind == dirstore.KindDirectory || name == ".":
			dir, err := d.tree.watch(name)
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
func (d *Directory) Path() string { return d.tree.path }

// MayChange reports whether a cut may find something although Changed has not said so.
func (d *Directory) MayChange() bool {
	isMarked := d.events.hasMarks()
	mayVanish := time.Since(d.baseline.deletedAt) < localdirs.ReturnWindow // the removal of the directory itself has no event
	mayChangeOutside := d.outside != nil && d.outside.MayChange()
	return isMarked || mayVanish || mayChangeOutside || len(d.baseline.writers) > 0 || len(d.baseline.touched.names) > 0 || d.MayCommit()
}

// MayCommit reports whether the last cut has found a transaction that can commit without another event.
func (d *Directory) MayCommit() bool {
	return slices.ContainsFunc(d.events.openedDatabases(), (*database).isWriting)
}

func (d *Directory) unwatchAll() {
	for _, watch := range d.tree.watches {
		d.host.watches.Remove(watch)
	}
	clear(d.tree.watches)
	for _, db := range d.events.allDatabases() {
		d.dropDatabase(db.name)
	}
}

// Close ends the watch. The caller then calls place.Placer.Clean, unless nothing has changed since the last cut.
func (d *Directory) Close() {
	d.host.opened.CompareAndDelete(string(d.tree.key), d)
	d.unwatchAll()
	if d.outside != nil {
		d.outside.Close()
	}
	d.baseline.stamps.Close()
	d.tree.root.Close()
}

// Version returns the version of the key's index in the store, as of the last cut. It is 0 if the store has no directory.
func (d *Directory) Version() uint64 { return d.baseline.index.Version }

// Check returns localdirs.ErrOutdated unless the store has what the directory was placed with, or its last cut.
func (d *Directory) Check() error { return d.baseline.check() }

// IsSandboxed reports whether the directory was written in a sandbox. No cut runs.
func (d *Directory) IsSandboxed() bool { return d.baseline.isSandboxed() }

// IsInPlace reports whether the directory is still at its path.
func (d *Directory) IsInPlace() bool { return d.tree.isInPlace() }

// IsGuarded reports whether the directory still has its guard, or never had one.
func (d *Directory) IsGuarded() bool { return d.tree.isGuarded() }

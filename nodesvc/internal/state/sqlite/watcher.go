package sqlite

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

const (
	// watchPause is the time between two looks at the events while the service writes. Responses do not wait for it. With the log of a
	// large database to follow it is followPause.
	watchPause  = 10 * time.Millisecond
	followPause = 200 * time.Microsecond
	// stampStep is how long after a write another one can leave the same time.
	stampStep = 2 * time.Second
)

// watch handles events that no response has asked for, and follows logs before they are overwritten.
func (r *Replicator) watch() {
	for r.tree.Wait() {
		r.tree.Drain()
		r.mu.Lock()
		var files []*dbfile.File
		for d := range r.logged {
			if d.file != nil {
				files = append(files, d.file)
			}
		}
		clear(r.logged)
		r.mu.Unlock()
		pause := watchPause
		for _, file := range files {
			if file.Follow() {
				pause = followPause
			}
		}
		time.Sleep(pause)
	}
}

// skips reports whether a directory is not watched.
func (r *Replicator) skips(dir string) bool {
	name := filepath.Base(dir)
	isOwn := dir == r.config.DataDir || filepath.Dir(dir) == r.config.DataDir && !r.matcher.LeadsToDatabases(dir)
	return isOwn || name == dbpath.StandbyDir || name == "lost+found" && !r.matcher.LeadsToDatabases(dir) || r.config.Local.Has(dir) || r.config.Files.Has(dir)
}

// handleEvent handles an event of the service's directory.
func (r *Replicator) handleEvent(e dirwatch.Event) {
	switch e.Op {
	case dirwatch.Overflow:
		r.overflowed()
	case dirwatch.RootLost:
		r.rootLost()
	case dirwatch.DirectoryMoved:
		r.directoryMoved(e.Path)
	case dirwatch.Unwatched:
		r.warner.unwatched(e.Path, e.Err)
	case dirwatch.Found:
		r.foundFile(e.Path)
	default:
		path, suffix := dbpath.Split(e.Path)
		if !r.noteEvent(path, suffix, e.Op) && !e.IsLinked && e.Op != dirwatch.Removed && e.Op != dirwatch.Attributes {
			r.noteUnmatched(e.Path)
		}
	}
}

// noteEvent records an event of a database's files. It returns false if the path is not that of a database.
func (r *Replicator) noteEvent(path, suffix string, op dirwatch.Op) (isDatabase bool) {
	r.mu.Lock()
	d := r.paths[path]
	isDeletion := suffix == "" && op == dirwatch.Removed
	if d != nil && !isDeletion {
		defer r.mu.Unlock()
		d.noteEvent(suffix, op)
		return true
	}
	r.mu.Unlock()
	name, isDatabase := r.nameOf(path)
	if !isDatabase || name.Key == nil || op == dirwatch.Closed { // it matters only after a write, which has brought the key into memory
		return isDatabase
	}
	e, isKnown := r.ledger.Get(name)
	_, isServed := r.node.Epoch(name.Slot)
	if isDeletion {
		r.forgetForeign(name)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if op == dirwatch.Removed && !isKnown && r.paths[path] == nil {
		return true
	}
	d = r.slot(name.Slot).key(name.Key).add(name.File)
	if isDeletion && (isServed || d.key.slot.tenure.phase >= phaseArrived) { // also during a handover
		if d.events.deletions++; e.Version != 0 && !d.activity.IsOwn() {
			d.noteDeletion()
		} else {
			d.wave = nil
		}
	}
	d.noteEvent(suffix, op)
	d.key.forgetIfIdle()
	return true
}

// nameOf returns the name of the database at a path. While the node does not know the slots of keys, the name has no key, and the path is
// looked at later.
func (r *Replicator) nameOf(path string) (name keystate.Name, isDatabase bool) {
	found, isDatabase := r.matcher.Database(path)
	if !isDatabase || dbpath.IsReserved(filepath.Base(path)) || r.config.Local.Has(path) {
		return name, false
	}
	if r.node == nil || r.node.View() == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.early[path] = true
		return name, true
	}
	name = keystate.Name{Slot: r.node.View().Slot(found.Key), Key: found.Key, File: found.File}
	return name, r.config.Pattern.Check(name.Slot, name.Key, name.File) == nil && r.config.Pattern.PathOf(name.Slot, name.Key, name.File) == path
}

// noteUnknown records that anything may have happened to a database.
func (r *Replicator) noteUnknown(path string) {
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		r.noteEvent(path, "", dirwatch.Removed)
		return
	}
	if !r.noteEvent(path, "", dirwatch.Created) {
		r.noteUnmatched(path)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if d := r.paths[path]; d != nil {
		d.activity.Lose()
	}
}

// noteEarly handles the events that came before the node knew the slots of keys.
func (r *Replicator) noteEarly() {
	r.mu.Lock()
	if len(r.early) == 0 || r.node.View() == nil {
		r.mu.Unlock()
		return
	}
	paths := slices.Collect(maps.Keys(r.early))
	r.mu.Unlock()
	for _, path := range paths {
		r.noteUnknown(path)
		r.mu.Lock()
		delete(r.early, path) // only now: a request that finds none of them relies on that they were handled
		r.mu.Unlock()
	}
}

// overflowed looks at all known databases after events were lost. The tree then reports every file as found.
func (r *Replicator) overflowed() {
	r.mu.Lock()
	paths := slices.Collect(maps.Keys(r.paths))
	r.mu.Unlock()
	r.logger.Info("the service has written faster than its writes could be noted; all of its files are looked at")
	recent := time.Now().Add(-stampStep).UnixNano()
	for name, e := range r.ledger.All() {
		path := r.config.Pattern.PathOf(name.Slot, name.Key, name.File)
		if stamp, err := dbfile.StampOf(path); err != nil || stamp != e.Mark.Stamp || max(stamp.Written, stamp.LogWritten) > recent {
			paths = append(paths, path)
		}
	}
	for _, path := range paths {
		r.noteUnknown(path)
	}
}

// directoryMoved handles the databases of a directory that the service has renamed as deleted.
func (r *Replicator) directoryMoved(dir string) {
	if !r.matcher.LeadsToDatabases(dir) {
		return
	}
	moved := make(map[string]bool)
	add := func(path string) {
		if strings.HasPrefix(path, dir+"/") {
			moved[path] = true
		}
	}
	r.mu.Lock()
	for path := range r.paths { // a new database gets into the ledger only after its first write is replicated
		add(path)
	}
	r.mu.Unlock()
	for name := range r.ledger.All() {
		add(r.config.Pattern.PathOf(name.Slot, name.Key, name.File))
	}
	for path := range moved {
		r.noteEvent(path, "", dirwatch.Removed)
	}
}

// watchLink has the writes reported to the file to which a symbolic link leads, if path is one.
func (r *Replicator) watchLink(path string) error {
	target, err := os.Readlink(path)
	if err != nil {
		return nil
	}
	if real, err := filepath.EvalSymlinks(path); err == nil {
		target = real
	} else if !filepath.IsAbs(target) {
		target = filepath.Dir(path) + "/" + target
	}
	if err := r.tree.Link(target, path, dbpath.Suffixes[:]); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

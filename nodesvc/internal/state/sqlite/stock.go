package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// progressInterval is the time between two messages about work that takes long.
const progressInterval = 10 * time.Second

// takeStock compares the service's directory with the ledger, when the process starts. It opens no database.
func (r *Replicator) takeStock() error {
	r.listed = []dbpath.Found{}
	r.tree.Drain()
	unknown := make(map[string]dbpath.Found, len(r.listed))
	for _, found := range r.listed {
		unknown[found.Path] = found
	}
	r.listed = nil
	for name, e := range r.ledger.All() {
		path := r.config.Pattern.PathOf(name.Slot, name.Key, name.File)
		_, wasFound := unknown[path]
		stamp, err := dbfile.StampOf(path)
		if !wasFound || errors.Is(err, fs.ErrNotExist) {
			r.ledger.Remove(name)
			continue
		}
		delete(unknown, path)
		if err := r.watchLink(path); err != nil {
			r.warner.unwatched(path, err)
		}
		e.State, e.IsUnseen = r.state, e.UsedAt != 0 || stamp != e.Mark.Stamp
		r.ledger.Put(name, e)
	}
	if err := errors.Join(r.recognize(unknown), r.takeAdded(unknown)); err != nil {
		return fmt.Errorf("cannot compare the service's directory with the replicated state: %w", err)
	}
	for _, path := range slices.Sorted(maps.Keys(unknown)) { // so that messages name the same file at each start
		found := unknown[path]
		r.foreign[string(found.Key)] = append(r.foreign[string(found.Key)], found.File)
	}
	if len(unknown) > 0 {
		r.logger.Warn("the service's directory has databases that this node has no replica of; stead import brings in those that the cluster lacks",
			"count", len(unknown), "pattern", r.config.Pattern.String())
	}
	return nil
}

// recognize enters those of the unknown files into the ledger that the store has a database for. A version without a ledger has left
// them. The sum of the stored database shows later whether the file had anything else, even if other nodes have changed it by then.
func (r *Replicator) recognize(unknown map[string]dbpath.Found) error {
	if len(unknown) == 0 {
		return nil
	}
	headers, err := r.config.Store.Headers()
	if err != nil {
		return err
	}
	reported := time.Now()
	for slot := range headers {
		for name, err := range r.config.Store.Names(slot) {
			path := r.config.Pattern.PathOf(slot, name.Key, name.File)
			if _, isUnknown := unknown[path]; err == nil && isUnknown {
				delete(unknown, path)
				err = r.enterUnseen(name)
			}
			if err != nil {
				return err
			}
			if time.Since(reported) > progressInterval {
				reported = time.Now()
				r.logger.Info("reading the databases that an earlier version has left", "left", len(unknown))
			}
		}
	}
	return nil
}

func (r *Replicator) enterUnseen(name keystate.Name) error {
	content, err := r.config.Store.Database(name)
	if err != nil {
		return err
	}
	defer content.Close()
	sum, err := pagehash.Sum(content)
	if err == nil {
		r.ledger.Put(name, ledger.Entry{Mark: dbfile.Mark{Sum: sum}, Version: content.Version(), State: r.state, IsUnseen: true})
	}
	return err
}

// foundFile handles a file that has no event, because it was there when the watch began: at the start, in a directory that has taken the
// place of the former one, or after events were lost.
func (r *Replicator) foundFile(file string) {
	path, suffix := dbpath.Split(file)
	found, isDatabase := r.matcher.Database(path)
	isDatabase = isDatabase && !dbpath.IsReserved(filepath.Base(path)) && !r.config.Local.Has(path)
	switch {
	case r.listed != nil && dbpath.IsTemporary(filepath.Base(file)):
		_ = os.Remove(file) // a crash has left it
	case !isDatabase:
		if r.matcher.IsOfKey(file) || r.listed == nil && r.isNew(file) {
			r.noteUnmatched(file)
		}
	case suffix != "":
	case r.listed != nil:
		r.listed = append(r.listed, found)
	default:
		r.foundDatabase(found)
	}
}

func (r *Replicator) foundDatabase(found dbpath.Found) {
	if r.node != nil && r.node.View() != nil {
		if _, isKnown := r.ledger.Get(keystate.Name{Slot: r.node.View().Slot(found.Key), Key: found.Key, File: found.File}); isKnown {
			return
		}
	}
	if r.isNew(found.Path) {
		r.noteUnknown(found.Path)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if files := r.foreign[string(found.Key)]; !slices.Contains(files, found.File) {
		r.foreign[string(found.Key)] = append(files, found.File)
	}
}

// isNew reports whether a file was created, renamed or written since this process has started.
func (r *Replicator) isNew(path string) bool {
	changed, err := dbfile.ChangedAt(path)
	return err == nil && changed.After(r.started.Add(-watchPause))
}

// isForeign reports whether the file was there before this process, and is not in the ledger.
func (d *database) isForeign() bool {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	return slices.Contains(d.replicator.foreign[string(d.name.Key)], d.name.File)
}

func (r *Replicator) forgetForeign(name keystate.Name) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if files, found := r.foreign[string(name.Key)]; found {
		files = slices.DeleteFunc(slices.Clone(files), func(file string) bool { return file == name.File })
		if r.foreign[string(name.Key)] = files; len(files) == 0 {
			delete(r.foreign, string(name.Key))
		}
	}
}

// removeTemporary removes the files that an earlier process was writing when it ended.
func (r *Replicator) removeTemporary(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if !dbpath.IsTemporary(entry.Name()) {
			continue
		}
		if path := filepath.Join(dir, entry.Name()); !r.isNew(path) {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
}

package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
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

// stock knows the files that were in the service's directory before this process, and those that appear there without an event.
type stock struct {
	replicator *Replicator
	started    time.Time
	listed     []dbpath.Found      // the databases that were there at the start; nil afterwards
	foreign    map[string][]string // by key: files that are not in the ledger, and were there before this process. It needs the Replicator's lock
}

// take compares the service's directory with the ledger, when the process starts. It opens no database.
func (st *stock) take() error {
	r := st.replicator
	st.listed = []dbpath.Found{}
	r.tree.Drain()
	unknown := make(map[string]dbpath.Found, len(st.listed))
	for _, found := range st.listed {
		unknown[found.Path] = found
	}
	st.listed = nil
	for name, e := range r.ledger.All() {
		path := r.config.Pattern.PathOf(name.Slot, name.Key, name.File)
		_, wasFound := unknown[path]
		stamp, err := dbfile.StampOf(path)
		if !wasFound || errors.Is(err, fs.ErrNotExist) {
			r.ledger.Remove(name)
			continue
		}
		delete(unknown, path)
		if err := r.watcher.watchLink(path); err != nil {
			r.warner.unwatched(path, err)
		}
		e.State, e.IsUnseen = r.roster.state, e.UsedAt != 0 || stamp != e.Mark.Stamp
		r.ledger.Put(name, e)
	}
	if err := st.recognize(unknown); err != nil {
		return fmt.Errorf("cannot compare the service's directory with the replicated state: %w", err)
	}
	for _, found := range unknown {
		st.foreign[string(found.Key)] = append(st.foreign[string(found.Key)], found.File)
	}
	if len(unknown) > 0 {
		r.logger.Warn("the service's directory has databases that this node has no replica of; each is set aside when its key is used here. "+
			"After an upgrade they are usually outdated; stead import brings in those that the cluster lacks", "count", len(unknown), "pattern", r.config.Pattern.String())
	}
	return nil
}

// recognize enters those of the unknown files into the ledger that the store has a database for. A version without a ledger has left
// them. The sum of the stored database shows later whether the file had anything else, even if other nodes have changed it by then.
func (st *stock) recognize(unknown map[string]dbpath.Found) error {
	r := st.replicator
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
				err = st.enterUnseen(name)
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

func (st *stock) enterUnseen(name keystate.Name) error {
	r := st.replicator
	content, err := r.config.Store.Database(name)
	if err != nil {
		return err
	}
	defer content.Close()
	sum, err := pagehash.Sum(content)
	if err == nil {
		r.ledger.Put(name, ledger.Entry{Mark: dbfile.Mark{Sum: sum}, Version: content.Version(), State: r.roster.state, IsUnseen: true})
	}
	return err
}

// found handles a file that has no event, because it was there when the watch began: at the start, in a directory that has taken the
// place of the former one, or after events were lost.
func (st *stock) found(file string) {
	r := st.replicator
	path, suffix := dbpath.Split(file)
	found, isDatabase := r.matcher.Database(path)
	isDatabase = isDatabase && !dbpath.IsReserved(filepath.Base(path)) && !r.config.Local.Has(path)
	switch {
	case st.listed != nil && dbpath.IsTemporary(filepath.Base(file)):
		_ = os.Remove(file) // a crash has left it
	case !isDatabase:
		if r.matcher.IsOfKey(file) || st.listed == nil && st.isNew(file) {
			r.unmatched.note(file)
		}
	case suffix != "":
	case st.listed != nil:
		st.listed = append(st.listed, found)
	default:
		st.foundDatabase(found)
	}
}

func (st *stock) foundDatabase(found dbpath.Found) {
	r := st.replicator
	if r.node != nil && r.node.View() != nil {
		if _, isKnown := r.ledger.Get(keystate.Name{Slot: r.node.View().Slot(found.Key), Key: found.Key, File: found.File}); isKnown {
			return
		}
	}
	if st.isNew(found.Path) {
		r.watcher.noteUnknown(found.Path)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if files := st.foreign[string(found.Key)]; !slices.Contains(files, found.File) {
		st.foreign[string(found.Key)] = append(files, found.File)
	}
}

// isNew reports whether a file was created, renamed or written since this process has started.
func (st *stock) isNew(path string) bool {
	changed, err := dbfile.ChangedAt(path)
	return err == nil && changed.After(st.started.Add(-watchPause))
}

// isForeign reports whether the file was there before this process, and is not in the ledger.
func (d *database) isForeign() bool {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	return slices.Contains(d.replicator.stock.foreign[string(d.name.Key)], d.name.File)
}

func (st *stock) forgetForeign(name keystate.Name) {
	r := st.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	if files, found := st.foreign[string(name.Key)]; found {
		files = slices.DeleteFunc(slices.Clone(files), func(file string) bool { return file == name.File })
		if st.foreign[string(name.Key)] = files; len(files) == 0 {
			delete(st.foreign, string(name.Key))
		}
	}
}

// removeTemporary removes the files that an earlier process was writing when it ended.
func (st *stock) removeTemporary(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if !dbpath.IsTemporary(entry.Name()) {
			continue
		}
		if path := filepath.Join(dir, entry.Name()); !st.isNew(path) {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
}

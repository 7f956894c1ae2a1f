package sqlite

import (
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// orphan is a database that has vanished, and that a process still has open. In WAL mode SQLite goes on writing to
// it, and no event tells of that.
type orphan struct {
	key        string
	path       string // where it was
	inode      uint64
	notedAt    int64  // see entry
	descriptor string // below /proc
}

// findOrphans returns those of some databases of the ledger that other processes have open, as far as this one may look at them.
func (r *Replicator) findOrphans(databases iter.Seq2[keystate.Name, entry]) (orphans []orphan) {
	type file struct {
		name  string // another file system may have the same inode
		inode uint64
	}
	known, names := make(map[file]orphan), make(map[string]bool)
	for name, e := range databases {
		path := r.config.Pattern.PathOf(name.Slot, name.Key, name.File)
		known[file{filepath.Base(path), e.mark.Inode}] = orphan{key: string(name.Key), path: path, inode: e.mark.Inode, notedAt: e.notedAt}
		names[filepath.Base(path)] = true
	}
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	own := "/proc/" + strconv.Itoa(os.Getpid()) + "/"
	for _, descriptor := range descriptors {
		target, _ := os.Readlink(descriptor)
		path, isDeleted := strings.CutSuffix(target, " (deleted)")
		name := filepath.Base(path)
		if !names[name] || strings.HasPrefix(descriptor, own) {
			continue
		}
		if _, hasPath := r.matcher.Database(target); hasPath && !isDeleted {
			continue // a new database often gets the inode of one that was just deleted
		}
		o, isKnown := known[file{name, dbfile.InodeOf(descriptor)}]
		if !isKnown || o.inode == 0 {
			continue
		}
		if !isDeleted && dbfile.BornAt(descriptor) > o.notedAt {
			continue // a newer file, such as a backup, has got the inode
		}
		o.descriptor = descriptor
		orphans = append(orphans, o)
	}
	return orphans
}

// isOpen reports whether the process still has the file open, and the file has not returned to its path.
func (o orphan) isOpen() bool {
	return dbfile.InodeOf(o.descriptor) == o.inode && dbfile.InodeOf(o.path) != o.inode
}

// checkOrphans returns a problem if the service may write to a file of the key that is no longer the key's.
func (k *keyFiles) checkOrphans() error {
	r := k.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	r.orphans = slices.DeleteFunc(r.orphans, func(o orphan) bool { return o.key == string(k.key) && !o.isOpen() })
	if i := slices.IndexFunc(r.orphans, func(o orphan) bool { return o.key == string(k.key) }); i >= 0 {
		return api.NewProblem(api.CodeStateUnusable, "%s has vanished, and is still open as %s; restart the service",
			r.orphans[i].path, r.orphans[i].descriptor)
	}
	return nil
}

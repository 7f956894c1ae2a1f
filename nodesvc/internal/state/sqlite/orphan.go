package sqlite

import (
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// orphan is a database that has vanished, and that a process still has open. In WAL mode SQLite goes on writing to
// it, and no event tells of that.
type orphan struct {
	key        string
	path       string // where it was
	inode      uint64
	notedAt    int64  // see ledger.Entry
	descriptor string // below /proc
}

// findOrphans returns those of some databases of the ledger that other processes have open, as far as this one may look at them in /proc.
func findOrphans(pattern dbpath.Pattern, matcher dbpath.Matcher, databases iter.Seq2[keystate.Name, ledger.Entry]) (orphans []orphan) {
	type file struct {
		name  string // another file system may have the same inode
		inode uint64
	}
	known, names := make(map[file]orphan), make(map[string]bool)
	for name, e := range databases {
		path := pattern.PathOf(name.Slot, name.Key, name.File)
		known[file{filepath.Base(path), e.Mark.Inode}] = orphan{key: string(name.Key), path: path, inode: e.Mark.Inode, notedAt: e.NotedAt}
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
		if _, hasPath := matcher.Database(target); hasPath && !isDeleted {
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

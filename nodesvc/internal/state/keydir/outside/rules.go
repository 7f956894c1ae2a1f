package outside

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// sessionPrefix begins the names of PHP's sessions, which are in one of temporaryDirs by default.
const sessionPrefix = "sess_"

var (
	// temporaryDirs are the system's directories for temporary files, and passingDirs those for logs, caches and running processes.
	temporaryDirs = []string{"tmp", "var/tmp"}
	passingDirs   = []string{"run", "var/run", "var/lock", "var/log", "var/cache"}
	// databaseMarks begin the names of files that only a database's directory has: of PostgreSQL, MySQL, MongoDB, Redis and LevelDB.
	databaseMarks = []string{"PG_VERSION", "ibdata1", "WiredTiger.wt", "appendonly.aof.manifest", "MANIFEST-0"}
)

// Layers are the files of an image. Their paths have no slash at the start, and lead through no link.
type Layers interface {
	// At returns what is at a path, or nil.
	At(name string) fs.FileInfo
	// IsVacant reports whether there is nothing at a path, or an empty directory.
	IsVacant(name string) bool
}

// Image is the file system above which a program writes.
type Image struct {
	ID string
	Layers
	// Covered are the paths at which the sandbox mounts something, or puts a file of its own.
	Covered []string
	Exclude localdirs.Patterns
}

// covers reports whether a path is none of the program's, or the operator has excluded it.
func (i Image) covers(name string) bool {
	return i.Exclude.Have(name) || slices.ContainsFunc(i.Covered, func(dir string) bool { return api.IsInside("/"+name, "/"+dir) })
}

// leadsToCovered reports whether the sandbox may have made a directory, to put something below it.
func (i Image) leadsToCovered(dir string) bool {
	return slices.ContainsFunc(i.Covered, func(name string) bool { return strings.HasPrefix(name, dir+"/") })
}

// has reports whether a file is still the image's. Overlayfs also copies one that a program only opens for writing, as SQLite does to read.
func (i Image) has(name string, info fs.FileInfo) bool {
	original := i.At(name)
	return original != nil && original.Mode().Type() == info.Mode().Type() && original.Size() == info.Size() && original.ModTime().Equal(info.ModTime())
}

// wants reports whether a directory's entry can be kept. That leaves out pipes, sockets, and the devices by which overlayfs hides a file.
func (i Image) wants(dir *node, name string, info fs.FileInfo) bool {
	switch {
	case i.covers(name):
		return false
	case info.IsDir():
		return !dir.hasOnlySessions()
	default:
		return info.Mode().Type()&^fs.ModeSymlink == 0 && dir.mayHaveData(info.Name())
	}
}

// mayHaveData reports whether a file in the directory is one that a user may miss.
func (dir *node) mayHaveData(base string) bool { return !dir.hasOnlySessions() || isSession(base) }

func (dir *node) hasOnlySessions() bool {
	return slices.Contains(temporaryDirs, dir.name) && !dir.isDatabase.Load()
}

// isPassing reports whether nothing in the directory is kept.
func (dir *node) isPassing() bool {
	return slices.Contains(passingDirs, dir.name) && !dir.isDatabase.Load()
}

// mayBeConverted reports whether a start that removes a node may have moved its data elsewhere. Sessions expire, locks get stale, and a
// database cleans up after itself.
func (n *node) mayBeConverted() bool {
	_, suffix := dirstore.SplitBeside(n.name)
	return n.isKept && n.kind.IsRegular() && suffix == "" && !n.isDatabase.Load() && !isSession(n.name) && !n.parent.mayLock(n.name)
}

func isSession(name string) bool { return strings.HasPrefix(path.Base(name), sessionPrefix) }

// marksDatabase reports whether a path makes its directory that of a database. The root never is one.
func marksDatabase(name string) bool {
	beginsName := func(mark string) bool { return strings.HasPrefix(path.Base(name), mark) }
	return path.Dir(name) != "." && slices.ContainsFunc(databaseMarks, beginsName)
}

// databaseMarkIn returns the path of such a file among a directory's entries, or "".
func databaseMarkIn(dir string, entries []fs.FileInfo) string {
	for _, info := range entries {
		if name := path.Join(dir, info.Name()); marksDatabase(name) {
			return name
		}
	}
	return ""
}

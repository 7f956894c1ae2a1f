package imagefs

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/disk"
)

const (
	// searchedMax is at how many files and directories a search looks, and foundMax how many of each kind it returns.
	searchedMax = 10_000
	foundMax    = 5

	sqliteMark = "SQLite format 3\x00"
)

var (
	// disposable are the names of directories whose files a program expects to lose.
	disposable = []string{"tmp", "temp", "cache", ".cache"}
	// databaseFiles are the names of files that only a database has: of PostgreSQL, MySQL, MongoDB and Redis.
	databaseFiles = []string{"PG_VERSION", "ibdata1", "WiredTiger.wt", "dump.rdb", "appendonly.aof", "appendonly.aof.manifest"}

	errEnough = errors.New("the search is at its limit")
)

// Written is what a program has made or changed outside of its volumes. Its paths are those in the image.
type Written struct {
	Databases []string
	Dirs      []string // would keep other files that may be data, if they were volumes
}

// search is one walk through an upper directory.
type search struct {
	Written
	layers Layers
	root   *safedir.Dir
	since  time.Time
	left   int // files to look at
}

// Search looks through the upper directory of a program, which may still run. Written.Dirs is only for the files that have changed since
// a time of the file system, and is empty if that is zero.
func (l Layers) Search(upper string, since time.Time) Written {
	root, err := safedir.Open(upper)
	if err != nil {
		return Written{}
	}
	defer root.Close()
	s := &search{layers: l, root: root, since: since, left: searchedMax}
	_ = root.Walk(".", s.visit)                                // after an error, a later search may see the rest
	s.Dirs = slices.DeleteFunc(s.Dirs, func(dir string) bool { // the warning of a database names its directory
		return slices.ContainsFunc(s.Databases, func(database string) bool { return path.Dir(database) == dir })
	})
	return s.Written
}

func (s *search) visit(name string, info fs.FileInfo) error {
	s.left--
	switch {
	case s.left < 0 || len(s.Databases) == foundMax:
		return errEnough
	case info.IsDir() && slices.Contains(disposable, info.Name()):
		s.findSession(name)
		return fs.SkipDir
	case !info.Mode().IsRegular():
	case isDatabase(s.root, name):
		if s.layers.isChanged(s.root, name, info) {
			s.Databases = append(s.Databases, "/"+name)
		}
	case mayBeData(name, info):
		s.addFile(name, info)
	}
	return nil
}

// findSession looks only at the top of a disposable directory.
func (s *search) findSession(dir string) {
	if s.since.IsZero() || path.Base(dir) != "tmp" {
		return
	}
	files, _ := s.root.List(dir) // it may be gone
	for _, info := range files {
		if isSession(info) {
			s.addFile(path.Join(dir, info.Name()), info)
		}
	}
}

// addFile notes the directory of a file, if the file is new enough.
func (s *search) addFile(name string, info fs.FileInfo) {
	isNew := !s.since.IsZero() && disk.StampOf(info).Changed >= s.since.UnixNano()
	dir := path.Dir("/" + name)
	isKnown := slices.ContainsFunc(s.Dirs, func(known string) bool { return api.IsInside(dir, known) })
	if !isNew || isKnown || len(s.Dirs) == foundMax || !s.layers.isChanged(s.root, name, info) {
		return
	}
	s.Dirs = append(s.Dirs, s.layers.volumeFor(dir))
}

func isDatabase(root *safedir.Dir, name string) bool {
	if slices.Contains(databaseFiles, path.Base(name)) {
		return true
	}
	start := make([]byte, len(sqliteMark))
	_, err := root.ReadStart(name, start)
	return err == nil && string(start) == sqliteMark
}

// isChanged is false for a file of the image that the program has only opened for writing, as SQLite does to read. That copies it too.
func (l Layers) isChanged(root *safedir.Dir, name string, info fs.FileInfo) bool {
	if log, err := root.Lstat(name + "-wal"); err == nil && log.Size() > 0 {
		return true
	}
	original, err := l.find("/" + name)
	return err != nil || original.isDir() || !original.info.ModTime().Equal(info.ModTime())
}

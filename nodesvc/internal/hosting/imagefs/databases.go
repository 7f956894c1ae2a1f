package imagefs

import (
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/stead-io/stead/internal/safedir"
)

const (
	// searchedMax is at how many files and directories a search looks, and foundMax how many databases it returns.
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

// WrittenDatabases returns the paths in the image of databases that a program has made or changed in its upper directory. The program may
// still run.
func (l Layers) WrittenDatabases(upper string) (found []string) {
	root, err := safedir.Open(upper)
	if err != nil {
		return nil
	}
	defer root.Close()
	searched := 0
	_ = root.Walk(".", func(name string, info fs.FileInfo) error { // after an error, a later search may see the rest
		searched++
		switch {
		case searched > searchedMax || len(found) == foundMax:
			return errEnough
		case info.IsDir() && slices.Contains(disposable, info.Name()):
			return fs.SkipDir
		case info.Mode().IsRegular() && isDatabase(root, name) && l.isChanged(root, name, info):
			found = append(found, "/"+name)
		}
		return nil
	})
	return found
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

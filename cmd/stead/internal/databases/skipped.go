package databases

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// SkippedMax is how many skipped files an import names. From then on it names only databases, and enters no more directories.
const SkippedMax = 10_000

// sqliteMagic is how every SQLite database begins, unless it is encrypted.
const sqliteMagic = "SQLite format 3\x00"

// Skipped is a file beside the imported ones that the pattern does not match.
type Skipped struct {
	Path     string `json:"path"`               // with a slash at its end: a directory that was not read
	Database bool   `json:"database,omitempty"` // it begins like an SQLite database
}

// skippedSearch finds the files that an import leaves out.
type skippedSearch struct {
	matched     map[string]bool // the paths of the files that the pattern matches, also with their links resolved
	directories map[string]bool // that lead to these
	skipped     []Skipped
}

// findSkipped returns the files below the root of a pattern that do not belong to the matched ones, databases first. It opens them,
// which would end this process's locks: call it before any copy begins.
func findSkipped(pattern dbpath.Pattern, matched []dbpath.Found) []Skipped {
	s := &skippedSearch{matched: make(map[string]bool), directories: make(map[string]bool), skipped: []Skipped{}}
	for _, found := range matched {
		s.matched[found.Path] = true
		if target, err := filepath.EvalSymlinks(found.Path); err == nil {
			s.matched[target] = true
		}
		for dir := filepath.Dir(found.Path); !s.directories[dir]; dir = filepath.Dir(dir) {
			s.directories[dir] = true
		}
	}
	s.search(pattern.Root())
	slices.SortStableFunc(s.skipped, func(a, b Skipped) int {
		switch {
		case a.Database == b.Database:
			return strings.Compare(a.Path, b.Path)
		case a.Database:
			return -1
		}
		return 1
	})
	return s.skipped
}

// search follows only those links to directories that the import follows.
func (s *skippedSearch) search(directory string) {
	entries, err := os.ReadDir(directory)
	if err != nil {
		s.add(Skipped{Path: directory + "/"})
	}
	resolved, _ := filepath.EvalSymlinks(directory)
	for _, entry := range entries {
		path := filepath.Join(directory, entry.Name())
		name, _ := dbpath.Split(entry.Name())
		isMatched := s.matched[filepath.Join(directory, name)] || s.matched[filepath.Join(resolved, name)]
		info, err := os.Stat(path)
		switch {
		case s.directories[path], entry.IsDir() && len(s.skipped) < SkippedMax:
			s.search(path)
		case err == nil && info.IsDir():
			s.add(Skipped{Path: path + "/"})
		case !isMatched:
			s.add(Skipped{Path: path, Database: err == nil && info.Mode().IsRegular() && isDatabase(path)})
		}
	}
}

func (s *skippedSearch) add(skipped Skipped) {
	if skipped.Database || len(s.skipped) < SkippedMax {
		s.skipped = append(s.skipped, skipped)
	}
}

func isDatabase(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	start := make([]byte, len(sqliteMagic))
	_, err = io.ReadFull(file, start)
	return err == nil && string(start) == sqliteMagic
}

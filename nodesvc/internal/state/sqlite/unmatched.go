package sqlite

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// unmatchedMax is how many files that match no pattern wait to be reported. Waiting leaves out those that vanish at once.
const unmatchedMax = 10000

// superJournal is the end of a file that SQLite keeps while it commits to several databases.
var superJournal = regexp.MustCompile(`-mj[0-9A-F]{6}9[0-9A-F]{2}$`)

// noteUnmatched records that the service has written a file that is no database of a key.
func (r *Replicator) noteUnmatched(file string) {
	path, _ := dbpath.Split(file)
	if dbpath.IsReserved(filepath.Base(file)) || filepath.Dir(file) == r.config.DataDir || r.config.Local.Has(path) || r.config.Local.Has(file) {
		return
	}
	r.mu.Lock()
	r.unmatched[file] = true
	isFull := len(r.unmatched) >= unmatchedMax
	r.mu.Unlock()
	if isFull {
		r.reportUnmatched()
	}
}

// reportUnmatched tells the operator of the files that were noted and still exist.
func (r *Replicator) reportUnmatched() {
	r.reporting.Lock()
	defer r.reporting.Unlock()
	r.mu.Lock()
	if len(r.unmatched) == 0 {
		r.mu.Unlock()
		return
	}
	files := slices.Sorted(maps.Keys(r.unmatched))
	clear(r.unmatched)
	r.mu.Unlock()
	for _, file := range files {
		if database, _ := dbpath.Split(file); isFile(database) {
			file = database
		} else if !isFile(file) || superJournal.MatchString(file) {
			continue
		}
		r.config.Warn(api.FileWarning{
			Kind: api.FileUnmatched, Path: file, Time: time.Now(),
			Reason: "it is no database of a key (" + r.config.Pattern.String() + "), so it is not replicated, and stays behind when keys move",
			Remedy: "keep its content in the key's database, in a directory of --files, or in storage that all nodes share; if it may be lost, declare it with --local",
		})
	}
}

// isFile reports whether there is something at a path that has content: no directory, socket or pipe.
func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

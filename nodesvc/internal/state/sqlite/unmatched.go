package sqlite

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// unmatchedMax is how many files that match no pattern wait to be reported. Waiting leaves out those that vanish at once.
const unmatchedMax = 10000

// superJournal is the end of a file that SQLite keeps while it commits to several databases.
var superJournal = regexp.MustCompile(`-mj[0-9A-F]{6}9[0-9A-F]{2}$`)

// unmatched reports the files that the service writes although they are no databases of keys.
type unmatched struct {
	replicator *Replicator
	reporting  sync.Mutex      // taken before the Replicator's lock; a response waits for a report that is in progress
	files      map[string]bool // that were written, and are not reported yet. It needs the Replicator's lock
}

// note records that the service has written a file that is no database of a key.
func (u *unmatched) note(file string) {
	r := u.replicator
	path, _ := dbpath.Split(file)
	if dbpath.IsReserved(filepath.Base(file)) || filepath.Dir(file) == r.config.DataDir || r.config.Local.Has(path) || r.config.Local.Has(file) {
		return
	}
	r.mu.Lock()
	u.files[file] = true
	isFull := len(u.files) >= unmatchedMax
	r.mu.Unlock()
	if isFull {
		u.report()
	}
}

// report tells the operator of the files that were noted and still exist.
func (u *unmatched) report() {
	r := u.replicator
	u.reporting.Lock()
	defer u.reporting.Unlock()
	r.mu.Lock()
	if len(u.files) == 0 {
		r.mu.Unlock()
		return
	}
	files := slices.Sorted(maps.Keys(u.files))
	clear(u.files)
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

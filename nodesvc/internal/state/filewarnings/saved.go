package filewarnings

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
)

const (
	// savedBytesMax is how much of the saved file is read.
	savedBytesMax = 64 << 20
	// asideBatch is how many names of the directory Aside are read at a time.
	asideBatch = 256
)

// savedWarning is an element of the saved file, a JSON array. Its paths are quoted as in Go, because JSON has only UTF-8.
type savedWarning struct {
	api.FileWarning
	More bool `json:"more,omitempty"` // of its group
}

// save writes the lasting warnings to the file, if they have changed. After a failure, the next call tries again.
func (l *List) save() {
	saved, changed := l.takeUnsaved()
	if !changed {
		return
	}
	text, err := json.Marshal(saved)
	if err == nil {
		err = durable.WriteFile(l.config.File, text)
	}
	if err != nil && !l.saveFailed {
		l.config.Logger.Warn("cannot save the warnings about files", "error", err)
	}
	l.saveFailed = err != nil
}

func (l *List) takeUnsaved() (saved []savedWarning, changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.unsaved && !l.saveFailed {
		return nil, false
	}
	l.unsaved, saved = false, []savedWarning{}
	for _, e := range l.files.lasting() {
		if e.Kind == api.FileUnwatched || e.Kind == api.FileSavedLate {
			continue // its cause may be gone although the file stays; if not, the next process warns again
		}
		w := savedWarning{e.FileWarning, l.files.hasMore(e)}
		w.Path, w.KeptAt = strconv.Quote(w.Path), strconv.Quote(w.KeptAt)
		saved = append(saved, w)
	}
	return saved, true
}

// load adds the saved warnings whose files still exist. Only Open calls it.
func (l *List) load() {
	saved, err := readSaved(l.config.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.config.Logger.Warn("cannot read the saved warnings about files", "file", l.config.File, "error", err)
	}
	for _, w := range saved {
		w.Path, _ = strconv.Unquote(w.Path) // an empty path is gone
		w.KeptAt, _ = strconv.Unquote(w.KeptAt)
		if l.files.find(w.FileWarning) != nil || isGone(location(w.FileWarning)) {
			continue
		}
		if l.add(&entry{FileWarning: w.FileWarning, lasting: true}) && w.More {
			l.files.groups[groupOf(w.FileWarning)].more = true
		}
	}
}

func readSaved(path string) (saved []savedWarning, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	err = json.NewDecoder(io.LimitReader(file, savedBytesMax)).Decode(&saved)
	return saved, err
}

// hasRoomForAside reports whether it is worth reading the directory Aside again.
func (l *List) hasRoomForAside() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.asideUnread || l.files.sizes[api.FileSetAside] > filesMax/2 {
		return false
	}
	if g := l.files.groups[groupKey{kind: api.FileSetAside}]; g != nil {
		g.more = false
	}
	l.asideUnread, l.report = false, nil
	return true
}

// readAside adds a warning for each file in the directory Aside that has none, as far as there is room.
func (l *List) readAside() {
	directory, err := os.Open(l.config.Aside)
	if err == nil {
		defer directory.Close()
	}
	for err == nil {
		var names []string
		names, err = directory.Readdirnames(asideBatch)
		for _, name := range names {
			if !l.addAside(filepath.Join(l.config.Aside, name)) {
				return
			}
		}
	}
	if err != io.EOF && !errors.Is(err, fs.ErrNotExist) {
		l.config.Logger.Warn("cannot look for files that were set aside", "error", err)
	}
}

// addAside adds a warning for a file that was set aside, unless it has one. It returns false if there is no room.
func (l *List) addAside(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || belongsToDatabase(path) {
		return true
	}
	w := api.FileWarning{
		Kind: api.FileSetAside, Path: path, KeptAt: path, Time: info.ModTime(),
		Reason: "the sidecar has set this file aside; the log of that time says why",
		Remedy: "take what you need from it, then delete it",
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files.find(w) != nil {
		return true
	}
	if !l.add(&entry{FileWarning: w, lasting: true}) {
		return false
	}
	l.log.write(w, time.Now())
	return true
}

// belongsToDatabase reports whether a file is the journal, log or index of a database beside it.
func belongsToDatabase(path string) bool {
	for _, suffix := range []string{"-journal", "-wal", "-shm"} {
		if database, found := strings.CutSuffix(path, suffix); found && !isGone(database) {
			return true
		}
	}
	return false
}

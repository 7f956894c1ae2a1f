// Package filewarnings keeps the warnings about files of a service that are not replicated. It logs them, counts them, remembers them
// over a restart, and ends each one when its file is gone.
//
// It does not find such files, and never changes one. It lists the copies of a key (kept.go), and erases them (erase.go).
//
// Invariant: memory and the saved file have a fixed limit, however many files there are. The log names every file that was set aside or
// damaged, and the first file of each directory and ending.
package filewarnings

import (
	"cmp"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// repeatAfter is the time after which another warning about a set-aside or damaged file counts as another event.
const repeatAfter = time.Minute

// Config configures a List.
type Config struct {
	// File is where the list is saved.
	File string
	// Aside is the directory of the files that were set aside. Each file in it is a warning.
	Aside string
	// Logger receives the warnings.
	Logger *slog.Logger
}

// List has the warnings whose files still exist. Its methods are safe for concurrent use.
type List struct {
	config  Config
	wakeUps chan struct{} // holds a token after a new warning
	closing chan struct{}
	running sync.WaitGroup

	saveFailed bool // only for the goroutine, and for Close after it

	mu      sync.Mutex
	files   table
	log     limitedLog
	totals  map[api.FileWarningKind]uint64
	report  *api.FileReport // nil: the table has changed
	unsaved bool
	// asideUnread says that the directory Aside has files for which the table had no room.
	asideUnread bool
}

// Open returns the list with the warnings of earlier processes. If it cannot read these, it logs why.
func Open(config Config) *List {
	config.Aside = absolute(config.Aside)
	l := &List{
		config:  config,
		wakeUps: make(chan struct{}, 1),
		closing: make(chan struct{}),
		files:   newTable(),
		log:     newLimitedLog(config.Logger),
		totals:  make(map[api.FileWarningKind]uint64),
	}
	l.load()
	l.readAside()
	l.running.Go(l.run)
	return l
}

// Warn adds a warning and logs it, unless it is known. It reads no file.
func (l *List) Warn(w api.FileWarning) {
	now := time.Now()
	w.Path, w.KeptAt = absolute(w.Path), absolute(w.KeptAt)
	if w.Time.IsZero() {
		w.Time = now
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.files.find(w)
	if known != nil && known.Kind == w.Kind && known.Path == w.Path && (!isEvent(w.Kind) || now.Sub(known.added) < repeatAfter) {
		if known.repeats.Add(1) == 1 && known.added.IsZero() { // only an earlier process has logged it
			l.log.write(w, now)
		}
		return
	}
	if l.log.write(w, now) {
		l.totals[w.Kind]++
	}
	if known != nil {
		l.remove(known)
	}
	if w.KeptAt != "" {
		l.endInPlace(w.Path)
	}
	l.add(&entry{FileWarning: w, added: now, lasting: isEvent(w.Kind)})
	l.unsaved = l.unsaved || isEvent(w.Kind)
	select {
	case l.wakeUps <- struct{}{}:
	default:
	}
}

// isEvent reports whether each warning of a kind stands for bytes that may be lost. The other kinds are repeated at every write.
func isEvent(kind api.FileWarningKind) bool {
	return kind == api.FileSetAside || kind == api.FileDamaged || kind == api.FileHealed
}

// absolute returns a path that is also right for a reader in another directory.
func absolute(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	full, _ := filepath.Abs(path)
	return cmp.Or(full, path)
}

// add needs the lock. It returns false if the table has no room.
func (l *List) add(e *entry) bool {
	added, changed := l.files.add(e)
	if changed {
		l.report = nil
	}
	l.asideUnread = l.asideUnread || !added && isEvent(e.Kind)
	return added
}

// remove needs the lock.
func (l *List) remove(e *entry) {
	if l.files.remove(e) && e.lasting {
		l.report, l.unsaved = nil, true
	}
}

// End ends the warning about a database that was not set aside but left at its path: its writes are replicated now. It costs little if
// there is none.
func (l *List) End(path string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endInPlace(absolute(path))
}

func (l *List) endInPlace(path string) {
	if e := l.files.find(api.FileWarning{Kind: api.FileSetAside, Path: path}); e != nil && e.Path == path {
		l.remove(e)
	}
}

// Drop ends the warnings for which drop returns true. drop must not call the list.
func (l *List) Drop(drop func(api.FileWarning) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.files.entries {
		if drop(e.FileWarning) {
			l.remove(e)
		}
	}
}

// Report returns the numbers of files and some examples. It returns the same report until the list changes; callers must not change it.
func (l *List) Report() *api.FileReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.report == nil {
		report := l.files.report().Limited()
		l.report = &report
	}
	return l.report
}

// Total returns how many warnings of a kind there were since Open, including those that have ended or were not logged.
func (l *List) Total(kind api.FileWarningKind) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.totals[kind]
}

// Close saves the list. After Close, Warn only logs.
func (l *List) Close() {
	close(l.closing)
	l.running.Wait()
	l.check(time.Now().Add(lastingAfter))
	l.mu.Lock()
	l.log.flush()
	l.mu.Unlock()
	l.save()
}

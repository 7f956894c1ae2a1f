package filewarnings

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"syscall"
	"time"
)

const (
	// checkInterval is the time between two rounds of checks. There are none while the list is empty.
	checkInterval = time.Second
	// checksMax is how many lasting files a round finds before it stops. Files that are gone do not count, so a directory that was
	// removed ends its warnings in one round.
	checksMax = 100
	// lastingAfter is how long an unmatched or unwatched file must exist to be reported. A temporary file is only logged.
	lastingAfter = 500 * time.Millisecond
)

// run checks and saves the list until it is closed.
func (l *List) run() {
	for {
		var due <-chan time.Time
		wakeUps := l.wakeUps
		if !l.isIdle() {
			due, wakeUps = time.After(checkInterval), nil
		}
		select {
		case <-l.closing:
			return
		case <-wakeUps:
		case now := <-due:
			l.check(now)
			if l.hasRoomForAside() {
				l.readAside()
			}
			l.save()
		}
	}
}

func (l *List) isIdle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.files.entries) == 0 && l.log.omitted == 0 && !l.unsaved
}

// check ends the warnings whose files are gone. It looks at all new files, and at those that it has not seen for the longest time.
func (l *List) check(now time.Time) {
	fresh, lasting := l.dueEntries(now)
	for _, e := range fresh {
		l.checkEntry(e, now)
	}
	found := 0
	for _, e := range lasting {
		if l.checkEntry(e, now) {
			if found++; found == checksMax {
				return
			}
		}
	}
}

// dueEntries returns the entries in the order in which to check them. It also ends the log's window when that is due.
func (l *List) dueEntries(now time.Time) (fresh, lasting []*entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.log.advance(now)
	for e := range maps.Values(l.files.entries) {
		if e.lasting {
			lasting = append(lasting, e)
		} else if now.Sub(e.added) >= lastingAfter {
			fresh = append(fresh, e)
		}
	}
	slices.SortFunc(lasting, func(a, b *entry) int { return a.checked.Compare(b.checked) })
	return fresh, lasting
}

// checkEntry returns whether the file of an entry exists. It does not hold the lock while it asks the disk.
func (l *List) checkEntry(e *entry, now time.Time) bool {
	repeats := e.repeats.Load()
	gone := isGone(location(e.FileWarning))
	l.mu.Lock()
	defer l.mu.Unlock()
	if gone && e.repeats.Load() == repeats { // otherwise the service may have created the file again
		l.remove(e)
	}
	if !gone && !e.lasting {
		e.lasting, l.report, l.unsaved = true, nil, true
	}
	e.checked = now
	return !gone
}

// isGone reports whether there is certainly no file at a path.
func isGone(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

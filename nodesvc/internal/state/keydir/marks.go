package keydir

import (
	"strings"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// mark says why a cut has to look at a path.
type mark uint16

const (
	markOpened     mark = 1 << iota // it may be open for writing
	markRead                        // an event says that it was opened
	markMapped                      // it has been open for writing since before the cut
	markPolled                      // it may have changed without an event, or was closed after writing
	markClosed                      // by a writer
	markAttributes                  // its mode or times have changed
	markWritten
	markNamed       // a file or directory has come to the path, or left it
	markJournaled   // SQLite has kept a log or journal beside it
	markShared      // it was written, and perhaps not by an upload
	markLost        // events are missing, here and below
	markUnlinked    // it was deleted under a key's own program
	markUnrequested // it has left its path under a key's own program, while no request was waiting
	markLeftOpen    // it is a database that was deleted then, and was still open when the next request entered

	markChanged = markAttributes | markWritten | markNamed | markLost
)

// takeMarks returns the marks of everything that has happened before the call, and clears them.
func (e *events) takeMarks() (marks map[string]mark) {
	e.host.watches.Drain()
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.marks) > 0 {
		marks = e.marks
		e.marks = make(map[string]mark)
	}
	return marks
}

func (e *events) hasMarks() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.marks) > 0
}

// marksAt returns the marks that a path has got since the last pass began.
func (e *events) marksAt(name string) mark {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.marks[name]
}

// addMark has the next pass look at a path.
func (e *events) addMark(name string, m mark) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.marks[name] |= m
}

func (e *events) markBesides(name string) {
	for _, suffix := range dbpath.Suffixes {
		if suffix != "" {
			e.addMark(name+suffix, markPolled)
		}
	}
}

// forgetOpen clears the mark of the cut's own open of a file. The cut asks afterwards whether the file has a writer.
func (e *events) forgetOpen(name string) {
	e.host.watches.Drain()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.marks[name] &^= markOpened | markRead
	if e.marks[name] == 0 {
		delete(e.marks, name)
	}
}

// isMarked reports whether the next cut reads a path for one of some marks, or may.
func (e *events) isMarked(name string, with mark) bool {
	e.host.watches.Drain()
	e.mu.Lock()
	defer e.mu.Unlock()
	for marked, m := range e.marks {
		isRelated := marked == name || marked == "." || strings.HasPrefix(name, marked+"/") || e.index.Entries[name].Links != 0
		if isRelated && m&with != 0 {
			return true
		}
	}
	return false
}

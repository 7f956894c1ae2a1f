package keydir

import (
	"math"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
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

// versionPending stands for the version of a cut that is being replicated.
const versionPending = math.MaxUint64

// events are what has happened in a directory since the last cut.
type events struct {
	changed, written chan struct{}

	// Events are handled with the lock of the watches, so none of their methods is called with this one, nor one of a dbfile.File
	// that takes a lock.
	mu         sync.Mutex
	marks      map[string]mark
	databases  map[string]*database
	unlinked   map[string]*database // those that were deleted since the last request has left
	version    uint64               // of the index in the store
	requests   int                  // that wait for their responses
	unanswered string               // the last path that has changed while there were none
	changedAt  time.Time
	flow       flow
}

func newEvents(version uint64) events {
	return events{
		changed: make(chan struct{}, 1), written: make(chan struct{}, 1), marks: make(map[string]mark),
		databases: make(map[string]*database), unlinked: make(map[string]*database), version: version,
	}
}

// Changed returns a channel that has a value after an event.
func (d *Directory) Changed() <-chan struct{} { return d.changed }

// Written returns a channel that has a value after an event that is a change.
func (d *Directory) Written() <-chan struct{} { return d.written }

// ChangedAt returns when the last change was noticed.
func (d *Directory) ChangedAt() time.Time {
	d.host.watches.Drain()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changedAt
}

// AddRequests counts requests that wait for the program's response. Changes during one of them may be its own.
func (d *Directory) AddRequests(count int) {
	d.host.watches.Drain()
	if count > 0 {
		d.awaitJournals()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.requests += count
	d.noteLeftOpen()
}

// noteLeftOpen marks the deleted databases that are still open. A request may fail on one and close it, before a cut has looked.
// The Directory is locked.
func (d *Directory) noteLeftOpen() {
	for name, db := range d.unlinked {
		if db.file != nil && db.file.IsOpenElsewhere() {
			d.marks[name] |= markLeftOpen
		}
	}
	clear(d.unlinked)
}

func (d *Directory) hasRequests() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.requests > 0
}

// Unanswered returns a path with a change that is not replicated, and was made while no request was waiting, so that no client can be
// told of its loss. It is empty if there is none.
func (d *Directory) Unanswered() string {
	d.host.watches.Drain()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.unanswered
}

// watch begins to watch a directory, and returns it open. What is listed afterwards is complete, or has events.
func (d *Directory) watch(name string) (*os.File, error) {
	dir, err := d.root.OpenDir(name)
	if err != nil {
		return nil, err
	}
	watch, err := d.host.watches.Add(dir, func(entry string, op dirwatch.Op) { d.note(name, entry, op) })
	if err != nil {
		_ = dir.Close()
		return nil, err
	}
	d.host.watches.Remove(d.watches[name])
	d.watches[name] = watch
	return dir, nil
}

var marksOfOps = [...]mark{
	dirwatch.Opened: markOpened | markRead, dirwatch.Closed: markClosed | markPolled, dirwatch.Attributes: markAttributes,
	dirwatch.Written: markWritten, dirwatch.Created: markNamed, dirwatch.Removed: markNamed, dirwatch.Overflow: markLost,
	dirwatch.Unlinked: markUnlinked,
}

// note records an event.
func (d *Directory) note(dir, entry string, op dirwatch.Op) {
	name := path.Join(dir, entry)
	m := marksOfOps[op]
	if op == dirwatch.Overflow {
		name = "."
	}
	base, suffix := dirstore.SplitBeside(name)
	if excluded := d.host.Local.Config.Exclude; excluded.Have(name) && excluded.Have(base) { // a log has commits of its database
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if op == dirwatch.Unlinked {
		d.noteUnlinked(name)
		return
	}
	isChange := m&markChanged != 0
	if d.databases[base] != nil {
		m, isChange = d.noteDatabase(d.databases[base], suffix, op)
		if m == 0 {
			return
		}
		name = base
	} else if suffix != "" && isChange {
		d.marks[base] |= markJournaled
	}
	if op == dirwatch.Written && !d.flow.isAlone() {
		m |= markShared
	}
	mayHaveLeft := op == dirwatch.Removed || op == dirwatch.Overflow
	if mayHaveLeft && m&(markNamed|markLost) != 0 && d.requests == 0 && !d.host.Local.IsShared() {
		m |= markUnrequested
	}
	d.marks[name] |= m
	notify(d.changed)
	if isChange && !d.isCopy(name) { // a copy only follows the program's change
		d.noteChange(name)
	}
}

// noteChange records that the program has changed a path. The Directory is locked.
func (d *Directory) noteChange(name string) {
	d.changedAt = time.Now()
	if d.requests == 0 {
		d.unanswered = name
	}
	notify(d.written)
}

// noteUnlinked records the deletion of a path, unless SQLite has only ended a log or journal. The Directory is locked.
func (d *Directory) noteUnlinked(name string) {
	base, suffix := dirstore.SplitBeside(name)
	isOfDatabase := suffix != "" && d.databases[base] != nil
	if isOfDatabase || d.host.Local.IsShared() {
		return
	}
	d.marks[name] |= markUnlinked | markNamed
	if db := d.databases[name]; db != nil && d.requests == 0 {
		d.unlinked[name] = db
	}
}

func notify(to chan struct{}) {
	select {
	case to <- struct{}{}:
	default:
	}
}

// noteDatabase records an event of a database's files, and returns the mark for the database. The Directory is locked.
func (d *Directory) noteDatabase(db *database, suffix string, op dirwatch.Op) (m mark, isChange bool) {
	if op == dirwatch.Opened {
		return 0, false // SQLite writes with system calls
	}
	effect := db.activity.Note(suffix, op)
	if suffix == "" && op != dirwatch.Written {
		m = marksOfOps[op]
	}
	if effect != dbfile.NoEffect {
		m |= markPolled
	}
	if suffix != "" && effect != dbfile.NoEffect && db.file != nil {
		d.host.mu.Lock()
		d.host.logged[db.file] = true
		d.host.mu.Unlock()
	}
	return m, effect == dbfile.Write
}

// takeMarks returns the marks of everything that has happened before the call, and clears them.
func (d *Directory) takeMarks() (marks map[string]mark) {
	d.host.watches.Drain()
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.marks) > 0 {
		marks = d.marks
		d.marks = make(map[string]mark)
	}
	return marks
}

// addMark has the next pass look at a path.
func (d *Directory) addMark(name string, m mark) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.marks[name] |= m
}

// forgetOpen clears the mark of the cut's own open of a file. The cut asks afterwards whether the file has a writer.
func (d *Directory) forgetOpen(name string) {
	d.host.watches.Drain()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.marks[name] &^= markOpened | markRead
	if d.marks[name] == 0 {
		delete(d.marks, name)
	}
}

// swapUnanswered sets what Unanswered returns, and returns what it was.
func (d *Directory) swapUnanswered(is string) (was string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	was = d.unanswered
	d.unanswered = is
	return was
}

func (d *Directory) setVersion(version uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.version = version
}

// isMarked reports whether the next cut reads a path for one of some marks, or may.
func (d *Directory) isMarked(name string, with mark) bool {
	d.host.watches.Drain()
	d.mu.Lock()
	defer d.mu.Unlock()
	for marked, m := range d.marks {
		isRelated := marked == name || marked == "." || strings.HasPrefix(name, marked+"/") || d.index.Entries[name].Links != 0
		if isRelated && m&with != 0 {
			return true
		}
	}
	return false
}

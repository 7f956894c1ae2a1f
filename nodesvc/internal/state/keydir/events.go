package keydir

import (
	"path"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// events are what has happened in a directory since the last cut, and the databases that they follow.
type events struct {
	host  *Host
	index *dirstore.Index // for isMarked, which only cuts and audits call

	changed, written chan struct{}

	// Events are handled with the lock of the watches, so none of their methods is called with this one, nor one of a dbfile.File
	// that takes a lock. It also guards the fields of the databases that say so.
	mu         sync.Mutex
	marks      map[string]mark
	databases  map[string]*database // by path
	unlinked   map[string]*database // those that were deleted since the last request has left
	version    uint64               // of the index in the store
	requests   int                  // that wait for their responses
	unanswered string               // the last path that has changed while there were none
	changedAt  time.Time
	flow       flow
}

// Changed returns a channel that has a value after an event.
func (d *Directory) Changed() <-chan struct{} { return d.events.changed }

// Written returns a channel that has a value after an event that is a change.
func (d *Directory) Written() <-chan struct{} { return d.events.written }

// ChangedAt returns when the last change was noticed.
func (d *Directory) ChangedAt() time.Time { return d.events.lastChange() }

func (e *events) lastChange() time.Time {
	e.host.watches.Drain()
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.changedAt
}

// AddRequests counts requests that wait for the program's response. Changes during one of them may be its own.
func (d *Directory) AddRequests(count int) { d.events.addRequests(count) }

func (e *events) addRequests(count int) {
	e.host.watches.Drain()
	if count > 0 {
		e.awaitJournals()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.requests += count
	e.noteLeftOpen()
}

// noteLeftOpen marks the deleted databases that are still open. A request may fail on one and close it, before a cut has looked.
// The events are locked.
func (e *events) noteLeftOpen() {
	for name, db := range e.unlinked {
		if db.file != nil && db.file.IsOpenElsewhere() {
			e.marks[name] |= markLeftOpen
		}
	}
	clear(e.unlinked)
}

func (e *events) hasRequests() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.requests > 0
}

// Unanswered returns a path with a change that is not replicated, and was made while no request was waiting, so that no client can be
// told of its loss. It is empty if there is none.
func (d *Directory) Unanswered() string { return d.events.lastUnanswered() }

func (e *events) lastUnanswered() string {
	e.host.watches.Drain()
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.unanswered
}

var marksOfOps = [...]mark{
	dirwatch.Opened: markOpened | markRead, dirwatch.Closed: markClosed | markPolled, dirwatch.Attributes: markAttributes,
	dirwatch.Written: markWritten, dirwatch.Created: markNamed, dirwatch.Removed: markNamed, dirwatch.Overflow: markLost,
	dirwatch.Unlinked: markUnlinked,
}

// note records an event.
func (e *events) note(dir, entry string, op dirwatch.Op) {
	name := path.Join(dir, entry)
	m := marksOfOps[op]
	if op == dirwatch.Overflow {
		name = "."
	}
	base, suffix := dirstore.SplitBeside(name)
	if excluded := e.host.Local.Config.Exclude; excluded.Have(name) && excluded.Have(base) { // a log has commits of its database
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if op == dirwatch.Unlinked {
		e.noteUnlinked(name)
		return
	}
	isChange := m&markChanged != 0
	if e.databases[base] != nil {
		m, isChange = e.noteDatabase(e.databases[base], suffix, op)
		if m == 0 {
			return
		}
		name = base
	} else if suffix != "" && isChange {
		e.marks[base] |= markJournaled
	}
	if op == dirwatch.Written && !e.flow.isAlone() {
		m |= markShared
	}
	mayHaveLeft := op == dirwatch.Removed || op == dirwatch.Overflow
	if mayHaveLeft && m&(markNamed|markLost) != 0 && e.requests == 0 && !e.host.Local.IsShared() {
		m |= markUnrequested
	}
	e.marks[name] |= m
	notify(e.changed)
	if isChange && !e.host.isCopy(name) { // a copy only follows the program's change
		e.noteChange(name)
	}
}

// noteChange records that the program has changed a path. The events are locked.
func (e *events) noteChange(name string) {
	e.changedAt = time.Now()
	if e.requests == 0 {
		e.unanswered = name
	}
	notify(e.written)
}

// noteUnlinked records the deletion of a path, unless SQLite has only ended a log or journal. The events are locked.
func (e *events) noteUnlinked(name string) {
	base, suffix := dirstore.SplitBeside(name)
	isOfDatabase := suffix != "" && e.databases[base] != nil
	if isOfDatabase || e.host.Local.IsShared() {
		return
	}
	e.marks[name] |= markUnlinked | markNamed
	if db := e.databases[name]; db != nil && e.requests == 0 {
		e.unlinked[name] = db
	}
}

func notify(to chan struct{}) {
	select {
	case to <- struct{}{}:
	default:
	}
}

// noteDatabase records an event of a database's files, and returns the mark for the database. The events are locked.
func (e *events) noteDatabase(db *database, suffix string, op dirwatch.Op) (m mark, isChange bool) {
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
		e.host.mu.Lock()
		e.host.logged[db.file] = true
		e.host.mu.Unlock()
	}
	return m, effect == dbfile.Write
}

// swapUnanswered sets what Unanswered returns, and returns what it was.
func (e *events) swapUnanswered(is string) (was string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	was = e.unanswered
	e.unanswered = is
	return was
}

func (e *events) storedVersion() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.version
}

func (e *events) setVersion(version uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.version = version
}

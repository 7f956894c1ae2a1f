package dbfile

import (
	"sync"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
)

// Activity is what has happened to the files of a database. Events say when to look, and can force a comparison of all pages.
type Activity struct {
	Alias Alias // of the paths that the service writes into journals; set before Open
	// FollowsJournals lets a File keep an empty rollback journal beside the database, see journals_linux.go. It is set before Open.
	FollowsJournals bool
	drain           func()

	mu        sync.Mutex
	last      moments
	marked    uint64 // the moment at which a File took its last Mark
	lastWrite time.Time
	hasFrames bool // the log may have some, so a write to the database may be a checkpoint
	isOpen    bool // the last write was to the database itself; SQLite would go on with its journal or log before it closes the file
	hasIndex  bool // a process may have the index open
	isMuted   bool // the writes are those of a File

	expectsJournal bool // a File is creating an empty one

	// Only a File uses these, with its lock.
	sums     []uint64 // of the last accepted states, see Judge
	census   census
	unsummed unindexedCommits
}

// moments number the events. Each field is the number of the last event of its kind.
type moments struct {
	now        uint64 // any
	write      uint64 // to the database
	close      uint64 // of the database
	journal    uint64 // a journal or log was created, written or removed
	commit     uint64 // the same, without what a connection does to a log if it only reads
	logWrite   uint64
	logRemoval uint64
	logArrival uint64
	logClose   uint64 // by a process that could write it
	logReuse   uint64 // such a close of a log without an index, after which another connection has used the log
	indexClose uint64 // by a process that has no connection any more
	recovery   uint64 // such a close, after which another connection has emptied the index
	// abandoned is the last write to a log without an index that was closed before a checkpoint, so its connection was killed. hidden is the
	// same, once another connection has used the log.
	abandoned, hidden uint64
	noIndex           uint64 // just after a File has found a connection without an index
	unindexed         uint64 // the first write to a log that had no index, unless its writer has gone on to the database
	index             uint64 // it was created, removed, emptied or extended
	// gap is a write to the database after which its log may have restarted, or a removal of a log after which another one may have been
	// copied. Commits since before a gap may be in no log.
	gap     uint64
	foreign uint64 // another program may have written the database
	loss    uint64 // of events

	journals journalMoments
}

// hasClosedLog reports whether a process may have closed the present log after a moment.
func (m *moments) hasClosedLog(after uint64) bool {
	return m.logClose > max(after, m.logArrival) || m.loss > after
}

// noteLogUse records that a connection writes or closes the log, or makes an index for it. Without an index, a log has one connection at a time.
func (m *moments) noteLogUse() {
	if m.logClose > m.logArrival && m.index <= m.logArrival {
		m.logReuse = m.logClose
	}
	m.hidden = m.abandoned
}

// lacksIndex reports whether the present log is known to have a connection without an index.
func (m *moments) lacksIndex() bool { return m.noIndex > max(m.index, m.logArrival, m.logRemoval) }

func (m *moments) noteLogClose() {
	m.noteLogUse()
	m.logClose = m.now
	if m.lacksIndex() && m.logWrite > m.write {
		m.abandoned = m.logWrite
	}
}

// NewActivity returns the Activity of a database whose files were as stamp says until now. drain returns when Note has been called for
// all that has happened so far.
func NewActivity(stamp Stamp, drain func()) *Activity {
	return &Activity{drain: drain, hasFrames: stamp.LogSize > 0}
}

// Effect says what an event means for the content of a database.
type Effect uint8

// Effects.
const (
	NoEffect Effect = iota
	Upkeep          // such as a checkpoint: the files are worth a look
	Write           // the content may have changed
)

// Note records an event of the file with a suffix.
func (a *Activity) Note(suffix string, op dirwatch.Op) Effect {
	a.mu.Lock()
	defer a.mu.Unlock()
	if op == dirwatch.Written && a.isMuted {
		return NoEffect
	}
	if suffix == dbpath.JournalSuffix && op == dirwatch.Created && a.expectsJournal {
		a.last.journals.isAwaited = true
		return NoEffect
	}
	a.last.now++
	if suffix == dbpath.JournalSuffix {
		a.last.journals.noteJournal(op, a.last.now)
	}
	switch {
	case suffix == "":
		return a.noteDatabase(op)
	case suffix == dbpath.LogSuffix && op == dirwatch.Closed:
		a.last.noteLogClose()
		return NoEffect
	case suffix == dbpath.IndexSuffix:
		a.noteIndex(op)
		return NoEffect
	case op == dirwatch.Closed || op == dirwatch.Attributes:
		return NoEffect
	}
	if suffix != dbpath.LogSuffix || op == dirwatch.Written {
		a.last.commit = a.last.now
	}
	mayCommit := a.isOpen // the end of a journal commits what was written to the database
	if a.last.journal, a.isOpen = a.last.now, false; suffix == dbpath.LogSuffix {
		return a.noteLog(op)
	} else if mayCommit {
		return Write
	}
	return Upkeep
}

func (a *Activity) noteDatabase(op dirwatch.Op) Effect {
	m := &a.last
	switch op {
	case dirwatch.Attributes:
		return Upkeep
	case dirwatch.Closed:
		if m.close = m.now; !a.isOpen {
			return NoEffect
		}
		m.foreign, a.isOpen = m.now, false
		return Upkeep
	case dirwatch.Written:
		m.journals.noteWrite(m.now)
		if m.index < m.unindexed { // a checkpoint with locking_mode=EXCLUSIVE
			m.unindexed = 0
		}
		if m.write, m.gap, a.isOpen, a.lastWrite = m.now, max(m.gap, m.logRemoval), true, time.Now(); a.hasFrames {
			return Upkeep
		}
	default: // another file, or none: its inode tells. One system call may copy a whole file, and has its event only at the end
		a.isOpen, a.lastWrite = op == dirwatch.Created, time.Now()
	}
	return Write
}

func (a *Activity) noteIndex(op dirwatch.Op) {
	m := &a.last
	switch op {
	case dirwatch.Attributes:
	case dirwatch.Closed:
		m.indexClose, a.hasIndex = m.now, false
	default:
		if op == dirwatch.Written && m.indexClose > m.index {
			m.recovery = m.indexClose
		}
		m.noteLogUse()
		m.index, a.hasIndex = m.now, op != dirwatch.Removed
	}
}

func (a *Activity) noteLog(op dirwatch.Op) Effect {
	m := &a.last
	switch op {
	case dirwatch.Created:
		m.logArrival = m.now
	case dirwatch.Written:
		m.noteLogUse()
		if m.logArrival > max(m.logWrite, m.index) && !a.hasIndex {
			m.unindexed = m.now
		}
		if m.logWrite, a.hasFrames = m.now, true; m.write > m.logRemoval {
			m.gap = m.write
		}
		return Write
	case dirwatch.Removed:
		m.logRemoval, a.hasFrames = m.now, false
		m.abandoned = m.hidden // the connection has closed in order, and had nothing to copy
	}
	return Upkeep
}

// Lose says that events are missing, so anything may have happened.
func (a *Activity) Lose() {
	a.update(func() {
		a.last.now++
		a.last.journals = journalMoments{removal: a.last.now, gap: a.last.now}
		a.last.write, a.last.foreign, a.last.commit, a.last.loss, a.lastWrite = a.last.now, a.last.now, a.last.now, a.last.now, time.Now()
	})
}

// Forget says that the file is gone whose writes were noted so far. A File that is opened later reads all pages.
func (a *Activity) Forget() { a.update(func() { a.marked = a.last.now }) }

// Settle says that the file that has appeared is whole, so that its closing does not count as the end of another program's copy. The caller
// has moved it there, and still has its lock.
func (a *Activity) Settle() {
	a.drain()
	a.update(func() { a.isOpen = false })
}

// IsUnchanged reports whether no event says that the database has changed since a File took its last Mark.
func (a *Activity) IsUnchanged() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return max(a.last.write, a.last.logWrite, a.last.foreign) <= a.marked
}

// Quiet returns for how long the database itself has not been written, created or removed.
func (a *Activity) Quiet() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Since(a.lastWrite)
}

// IsBeingWritten reports whether a process has created or written the database, and has neither closed it nor ended a transaction since.
func (a *Activity) IsBeingWritten() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.isOpen
}

// IsOwn reports whether the events that are noted now are those of a File that has locked the database.
func (a *Activity) IsOwn() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.isMuted
}

// HasAwaitedJournal reports whether the journal is the empty one of File.AwaitJournal.
func (a *Activity) HasAwaitedJournal() bool { return a.read().journals.isAwaited }

// read returns the moments of all that has happened so far.
func (a *Activity) read() moments {
	a.drain()
	return a.soFar()
}

// soFar returns the moments of the events that were noted.
func (a *Activity) soFar() moments {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last
}

// update calls change with the Activity locked.
func (a *Activity) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

// mute says whether the writes from now on are those of a File.
func (a *Activity) mute(isMuted bool) {
	a.drain()
	a.update(func() { a.isMuted = isMuted })
}

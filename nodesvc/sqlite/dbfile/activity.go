package dbfile

import (
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/dirwatch"
)

// Suffixes of the files that SQLite keeps beside a database.
const (
	journalSuffix = "-journal"
	logSuffix     = "-wal"
	indexSuffix   = "-shm"
)

// Suffixes are those of all files that a database consists of.
var Suffixes = [...]string{journalSuffix, logSuffix, indexSuffix, ""}

// Split returns the database to which a file belongs, and the file's suffix.
func Split(path string) (database, suffix string) {
	for _, suffix = range Suffixes {
		if database, found := strings.CutSuffix(path, suffix); found {
			return database, suffix
		}
	}
	return path, ""
}

// Activity is what has happened to the files of a database. From the order of the events it tells who has written to the database:
// SQLite does that only after it has written a journal or a log.
type Activity struct {
	drain func()

	mu           sync.Mutex
	now          counts
	seen         counts // by the last File that has read the database
	lastWrite    time.Time
	writer       writer
	log          logState
	isCopying    bool // the database was written beside the present log, and not closed since
	isSpilling   bool // the database was written beside a journal that has had no event since, and it was not closed either
	lacksJournal bool // the database was written without a journal, and no journal since
	isLogHeld    bool // a File has the current log open
	isMuted      bool // the writes are those of a File
}

// counts count events.
type counts struct {
	journaled, checkpoints, unexplained uint64 // writes to the database, by their cause
	suspects                            uint64 // closes after what looked like a checkpoint: the last connection would have removed the log before
	closes                              uint64 // of the database
	journalEnds                         uint64 // events of the journal that follow a write to the database: each may be a commit

	logWrites   uint64
	rewrites    uint64 // first writes to the log after a checkpoint: each may have restarted it
	logs        uint64 // how often the log was created or removed
	lostLogs    uint64 // logs that were written and removed while no File had them open
	indexEvents uint64 // the index was created, removed, emptied or extended

	log logState // only in the result of read
}

func (c counts) writes() uint64 { return c.journaled + c.checkpoints + c.unexplained + c.suspects }

// writer says who writes to the database itself.
type writer uint8

const (
	writerNone       writer = iota // all have closed it
	writerJournal                  // a connection has written a rollback journal
	writerCommitting               // and then the database
	writerUnknown                  // a connection without a journal, or another program
)

// logState says what is in the log.
type logState uint8

const (
	logEmpty   logState = iota
	logOld              // frames from before the Activity
	logWritten          // frames that no checkpoint has followed
	logCopied           // a checkpoint has followed the last write
)

// NewActivity returns the Activity of a database whose files were as stamp says until now. drain returns when Note has been called for
// all that has happened so far.
func NewActivity(stamp Stamp, drain func()) *Activity {
	a := &Activity{drain: drain}
	if stamp.LogSize > 0 {
		a.log = logOld
	}
	return a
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
	switch {
	case op == dirwatch.Written && a.isMuted:
		return NoEffect
	case suffix == "":
		return a.noteDatabase(op)
	case op == dirwatch.Closed || op == dirwatch.Attributes:
		return NoEffect
	case suffix == logSuffix:
		return a.noteLog(op)
	case suffix == indexSuffix:
		a.now.indexEvents++
		return NoEffect
	}
	if a.writer == writerCommitting {
		a.now.journalEnds++
	}
	if a.writer, a.lacksJournal, a.isSpilling = writerJournal, false, false; op == dirwatch.Removed {
		a.writer = writerNone
	}
	return Upkeep
}

func (a *Activity) noteDatabase(op dirwatch.Op) Effect {
	switch op {
	case dirwatch.Closed:
		return a.noteClose()
	case dirwatch.Attributes:
		return Upkeep
	case dirwatch.Written:
	default:
		if a.lastWrite = time.Now(); op == dirwatch.Created && a.writer == writerNone {
			a.writer = writerUnknown // one system call may copy the whole file, and has its event only at the end
		}
		return Write // another file, or none: its inode tells
	}
	a.lastWrite = time.Now()
	switch {
	case a.log != logEmpty:
		a.now.checkpoints++
		a.isCopying, a.log = true, logCopied // old frames too may have been committed since they were read
		return Upkeep
	case a.writer == writerJournal || a.writer == writerCommitting:
		a.now.journaled++
		a.writer, a.isSpilling = writerCommitting, true
	default:
		a.now.unexplained++
		a.writer, a.lacksJournal = writerUnknown, true
	}
	return Write
}

// noteClose doubts the writes before it, if SQLite would have ended its journal or log first. A journal that a crash has left explains none.
func (a *Activity) noteClose() Effect {
	a.now.closes++
	if a.writer == writerUnknown {
		a.writer = writerNone
	}
	switch {
	case a.isSpilling:
		a.now.unexplained++
	case a.isCopying:
		a.now.suspects++
	default:
		return NoEffect
	}
	a.isSpilling, a.isCopying = false, false
	return Upkeep
}

func (a *Activity) noteLog(op dirwatch.Op) Effect {
	if op == dirwatch.Written {
		if a.log == logCopied {
			a.now.rewrites++
		}
		a.now.logWrites++
		a.log = logWritten
		return Write
	}
	a.now.logs++
	if op == dirwatch.Removed {
		if a.log >= logWritten && !a.isLogHeld {
			a.now.lostLogs++
		}
		a.log, a.isLogHeld, a.isCopying = logEmpty, false, false
	}
	return Upkeep
}

// Lose says that events are missing, so anything may have happened.
func (a *Activity) Lose() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.now.unexplained++
	a.now.logWrites++
	a.now.logs++
	a.now.indexEvents++
	a.isLogHeld, a.lacksJournal, a.lastWrite = false, true, time.Now()
}

// Forget says that the file is gone whose writes were noted so far. A File that is opened later reads all pages.
func (a *Activity) Forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.seen = a.now
}

// IsUnchanged reports whether nothing was written since a File last read the database.
func (a *Activity) IsUnchanged() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.now.writes() == a.seen.writes() && a.now.logWrites == a.seen.logWrites
}

// Quiet returns for how long the database itself has not been written, created or removed.
func (a *Activity) Quiet() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Since(a.lastWrite)
}

// IsBeingWritten reports whether a process has created the database, or written to it without a journal, and has not closed it since.
func (a *Activity) IsBeingWritten() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.writer == writerUnknown
}

// read returns the counts of all that has happened so far.
func (a *Activity) read() counts {
	a.drain()
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now
	now.log = a.log
	return now
}

// update calls change with the Activity locked.
func (a *Activity) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

// holdLog records that a File has opened the log, unless it is another one by now than at the time of since.
func (a *Activity) holdLog(since counts) (isHeld bool) {
	a.drain()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.isLogHeld = a.now.logs == since.logs
	return a.isLogHeld
}

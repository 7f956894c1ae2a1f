package dbfile

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
)

// A database keeps its kind of journal, unless a rollback journal costs too much: then the File does what PRAGMA journal_mode=WAL does.
const (
	// largeMin is the size from which reading all pages after a commit is worth avoiding even once, in bytes.
	largeMin = 32 << 20
	// busyCommits within busyTime, by connections that stay open, make a database busy. A log saves each commit two syncs.
	busyCommits = 20
	busyTime    = 10 * time.Second
)

// habits is how the service uses a database with a rollback journal.
type habits struct {
	usesLocks bool // unlike nolock=1 and some other VFS, which cannot open a database with a log
	hadLog    bool // if it has none now, the service has left WAL mode

	closes  uint64 // the moment of the last one, at the last commit
	since   time.Time
	commits int // since then, that have followed no close, less those that have
}

// observe looks for the locks of a transaction.
func (h *habits) observe(db *os.File) {
	h.usesLocks = h.usesLocks || dbdisk.LockedBy(db, dbdisk.Exclusive, dbdisk.ReservedLock) != unix.F_UNLCK
}

// isBusy counts a commit, and reports whether connections that stay open have made many. A pool closes one now and then.
func (h *habits) isBusy(closes uint64) bool {
	if time.Since(h.since) > busyTime {
		h.since, h.commits = time.Now(), 0
	}
	if closes == h.closes {
		h.commits++
	} else {
		h.closes, h.commits = closes, max(0, h.commits-1)
	}
	return h.commits >= busyCommits
}

// PreferLog switches a database with a rollback journal to WAL mode if it is large, or busy while the service keeps it open. It does not
// wait for transactions, and leaves the database alone if the service has chosen its kind of journal. Open connections follow with their
// next transaction. The caller calls it when it has opened the File, and after each commit that it has accepted. othersUseLocks says
// that UsesLocks was true of other databases of the service.
func (f *File) PreferLog(othersUseLocks bool) (switched bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := &f.habits
	if h.hadLog = h.hadLog || f.logs.frames.Frames > 0; h.hadLog || f.locks.hold != holdNone {
		return false
	}
	pays := h.isBusy(f.activity.soFar().close) || f.stat.Size > SmallMax
	if mayHaveLog := h.usesLocks || othersUseLocks && f.stat.Size >= largeMin; !pays || !mayHaveLog {
		return false
	}
	if header, err := dbformat.ReadHeader(f.db); err != nil || header.WAL {
		h.hadLog = header.WAL
		return false
	}
	if hasBesides(f.path) || f.locks.try() != nil {
		return false
	}
	h.hadLog = f.locks.hold == holdAlone && !hasBesides(f.path) && f.follower.follow() == nil && f.switchToLog() == nil
	f.locks.unlock()
	f.follower.awaitLog()
	return h.hadLog
}

// UsesLocks reports whether the service was seen to use SQLite's usual locks on the database. Without them it cannot use a log.
func (f *File) UsesLocks() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.habits.usesLocks
}

func (f *File) switchToLog() error {
	var page pagehash.Header
	if _, err := f.db.ReadAt(page[:], 0); err != nil {
		return err
	}
	h, err := dbformat.ParseHeader(page[:])
	if err != nil {
		return err
	}
	isAccepted := page == f.accepted.head
	dbformat.SetFormat(page[:], dbformat.FormatWAL)
	dbformat.SetCounter(page[:], h.Counter+1)
	if _, err := f.db.WriteAt(page[:], 0); err != nil {
		return err
	}
	if isAccepted {
		f.accepted.head = page
	}
	return f.follower.resume()
}

// IsCompared reports whether a large database is read as a whole after each commit, because the service wants a rollback journal.
func (f *File) IsCompared() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stat.Size < largeMin || f.logs.log.File != nil {
		return false
	}
	h, err := dbformat.ReadHeader(f.db)
	return err == nil && !h.WAL
}

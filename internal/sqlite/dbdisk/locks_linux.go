package dbdisk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// Span is a range of bytes that stands for a lock. The zero span is the whole file.
type Span struct{ start, length int64 }

// Locks of the database.
var (
	PendingLock  = Span{0x40000000, 1}
	ReservedLock = Span{0x40000001, 1}
	SharedLock   = Span{0x40000002, 510}
)

// Locks of the log, on bytes of its index.
var (
	WriterLock         = Span{120, 1}
	WriterLocks        = Span{120, 2} // the writer's and the checkpoint's
	DatabaseReaderLock = Span{123, 1} // of readers that need nothing from the log: no checkpoint writes to the database
	LogLocks           = Span{120, 8}
	InUseLock          = Span{128, 1} // without it the index is rebuilt
)

// The kinds of locks.
const (
	Shared    = unix.F_RDLCK
	Exclusive = unix.F_WRLCK
)

// ErrLocked says that another process holds a lock.
var ErrLocked = errors.New("locked by another process")

// Lock takes a lock or changes its kind, at once or not at all.
func Lock(file *os.File, kind int16, s Span) error {
	l := unix.Flock_t{Type: kind, Whence: io.SeekStart, Start: s.start, Len: s.length}
	for {
		switch err := unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &l); err {
		case nil:
			return nil
		case unix.EINTR:
		case unix.EAGAIN, unix.EACCES:
			return ErrLocked
		default:
			return fmt.Errorf("%w: its file system has no locks: %w; put it on a local disk", dbformat.ErrUnsupported, err)
		}
	}
}

func unlock(file *os.File, s Span) { _ = Lock(file, unix.F_UNLCK, s) }

// UnlockAll gives back all locks of a file.
func UnlockAll(file *os.File) { unlock(file, Span{}) }

// LockedBy returns the kind of a lock that another process holds, or unix.F_UNLCK. kind is the lock that one would like to have.
func LockedBy(file *os.File, kind int16, s Span) int16 {
	l := unix.Flock_t{Type: kind, Whence: io.SeekStart, Start: s.start, Len: s.length}
	if err := unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &l); err != nil {
		return unix.F_UNLCK
	}
	return l.Type
}

// IsExclusive reports whether another process has a lock for itself.
func IsExclusive(file *os.File, s Span) bool { return LockedBy(file, Shared, s) == Exclusive }

// LockDatabase keeps out everyone who reads or writes the database itself, at once or not at all. It fails while a connection has the
// database open in WAL mode.
func LockDatabase(db *os.File) error {
	return Lock(db, Exclusive, Span{PendingLock.start, PendingLock.length + ReservedLock.length + SharedLock.length})
}

// IsOpenElsewhere reports whether the file is open besides this descriptor: only then does the kernel refuse a write lease. Locks do not
// show idle connections with a rollback journal. Only the file's owner and root can know.
func IsOpenElsewhere(db *os.File) (isOpen, isKnown bool) {
	err := tryLease(db, Exclusive)
	return err == unix.EAGAIN, err == nil || err == unix.EAGAIN
}

// IsIndexUsed reports whether a connection has the index open, with its lock or after it has lost that. index is nil if there is none.
func IsIndexUsed(index *os.File) bool {
	if index == nil {
		return false
	}
	if kind := LockedBy(index, Exclusive, InUseLock); kind != unix.F_UNLCK {
		return kind == Shared // otherwise the first connection is about to rebuild it
	}
	isOpen, _ := IsOpenElsewhere(index)
	return isOpen
}

// MayBeOpen reports whether a connection without a lock may have a database open. The caller has found the index unused.
func MayBeOpen(db *os.File) bool {
	isOpen, isKnown := IsOpenElsewhere(db)
	if isKnown {
		return isOpen
	}
	h, err := dbformat.ReadHeader(db)
	return err != nil || !h.WAL // in WAL mode a connection would have a lock
}

// HasWriter reports whether a file that is open for reading may be open for writing elsewhere.
func HasWriter(file *os.File) bool { return tryLease(file, Shared) != nil }

func tryLease(file *os.File, kind int) error {
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, kind)
	var s unix.Stat_t
	if err == unix.EACCES && os.Geteuid() == 0 && unix.Fstat(int(file.Fd()), &s) == nil { // the root of a container acts as the owner
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		_ = unix.Setfsuid(int(s.Uid)) // for this thread; it reports no errors
		defer unix.Setfsuid(0)
		_, err = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, kind)
	}
	if err == nil {
		_, _ = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // cannot fail for a lease that is held
	}
	return err
}

// Retry calls f until it returns something else than errLocked. After wait it returns ErrBusy.
func Retry(wait time.Duration, f func() error) error {
	pause := 20 * time.Microsecond
	for deadline := time.Now().Add(wait); ; {
		if err := f(); !errors.Is(err, ErrLocked) {
			return err
		}
		if time.Now().After(deadline) {
			return ErrBusy
		}
		time.Sleep(pause)
		pause = min(2*pause, 2*time.Millisecond)
	}
}

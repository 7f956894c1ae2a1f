package dbfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// File is a database that other processes have open. Follow and AwaitJournal may be called at any time; the other methods, one
// at a time.
type File struct {
	name     string // as the service calls it
	path     string // without a symbolic link as its last element: the log is beside this one
	activity *Activity

	mu       sync.Mutex // also guards all parts
	db       *os.File
	stat     unix.Stat_t // when Replaced was last called
	accepted accepted
	pending  pending // what lies between that and the follower's last look

	locks    locks
	follower follower
	logs     logs
	journals journals
	comparer comparer
	habits   habits
}

// Open opens the database at path to follow what others commit. It changes nothing. known is what the files were like when the
// activity began or a File was last closed; if it is zero, the first call of Changes returns every page. The error is fs.ErrNotExist
// if there is no file.
func Open(path string, activity *Activity, known Mark) (*File, error) {
	real, err := dbdisk.Target(path)
	if err != nil {
		return nil, err
	}
	return openAt(path, real, activity, known)
}

// OpenExactly is Open that follows no symbolic link in the last element of the path.
func OpenExactly(path string, activity *Activity, known Mark) (*File, error) {
	return openAt(path, path, activity, known)
}

func openAt(path, real string, activity *Activity, known Mark) (*File, error) {
	db, err := dbdisk.OpenDatabase(real)
	if err != nil {
		return nil, err
	}
	f := &File{name: path, path: real, activity: activity, db: db, logs: logs{path: real, db: db, activity: activity}}
	f.locks.file, f.follower.file, f.journals.file = f, f, f
	f.comparer = comparer{file: f, comparedAt: time.Now()}
	if err := f.open(known); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open %s: %w", path, err), f.Close())
	}
	return f, nil
}

func (f *File) open(known Mark) error {
	if err := unix.Fstat(int(f.db.Fd()), &f.stat); err != nil {
		return err
	}
	if err := dbdisk.CheckFileSystem(f.db); err != nil {
		return err
	}
	f.accepted.Mark = known
	f.activity.update(func() { f.accepted.moment = f.activity.marked })
	if f.follower.looked = (look{f.accepted.moment, known.withoutLog()}); known.Inode != f.stat.Ino {
		f.pending.widen(extentForeign)
		known.Position = wal.Position{}
	} else if h, err := dbformat.ReadHeader(f.db); err == nil && stampOf(&f.stat) == known.withoutLog() {
		f.accepted.counter = h.Counter
	}
	f.logs.readAt, f.logs.indexedAt = f.accepted.moment, f.accepted.moment
	return f.logs.open(known.Position)
}

// Follow reads which pages a log or journal names, before it restarts or is deleted. It saves Changes the comparison of all pages. It does
// nothing if the File is in use. It reports whether that comparison would take long, so that it pays to call it again soon.
func (f *File) Follow() (isUrgent bool) {
	if !f.mu.TryLock() {
		return false
	}
	defer f.mu.Unlock()
	if f.isBusy() {
		return false
	}
	f.habits.observe(f.db)
	if max(f.stat.Size, f.follower.looked.file.Size) <= SmallMax && !f.journals.isFollowing {
		return false
	}
	_ = f.follower.follow() // the next call of Changes returns the error
	f.journals.begin()
	f.follower.awaitLog()
	return true
}

// isBusy reports whether the File cannot take a look now: it is closed, has locks, or its changes are still being read.
func (f *File) isBusy() bool {
	return f.db == nil || f.locks.hold != holdNone || f.comparer.current != nil && f.comparer.current.snapshot != nil
}

// Replaced reports whether the path leads to another file now, or to none.
func (f *File) Replaced() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.replaced()
}

func (f *File) replaced() bool {
	var now unix.Stat_t
	if unix.Stat(f.name, &now) != nil || now.Ino != f.stat.Ino || now.Dev != f.stat.Dev {
		return true
	}
	f.stat = now
	return false
}

// Info describes the file as it was when it was opened, or Replaced was last called.
func (f *File) Info() Info {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Info{Mode: fs.FileMode(f.stat.Mode).Perm(), Size: f.stat.Size, Names: int(f.stat.Nlink), Inode: f.stat.Ino}
}

// PageSize returns the size of the database's pages, or SQLite's default if the file does not say.
func (f *File) PageSize() int {
	if h, err := dbformat.ReadHeader(f.db); err == nil {
		return h.PageSize
	}
	return 4096
}

// IsOpenElsewhere reports whether another process has the database open. It may be false if that process is another user's.
func (f *File) IsOpenElsewhere() bool {
	isOpen, _ := dbdisk.IsOpenElsewhere(f.db)
	return isOpen
}

// IsIndexUsed reports whether a connection has the index of the log open.
func (f *File) IsIndexUsed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.logs.openIndex() == nil && dbdisk.IsIndexUsed(f.logs.index.File)
}

// CheckIndex returns ErrDamaged if the index of the log hides commits from connections. Changes checks only its last part.
func (f *File) CheckIndex() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.logs.checkIndex(0)
}

// IsWriting reports whether a transaction was open at the last call of Changes that can commit without another event.
func (f *File) IsWriting() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.logs.isWriting || f.pending.isAttached
}

// Close closes the files. The service's connections stay open.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.db == nil {
		return fs.ErrClosed
	}
	f.comparer.endReading()
	if !f.pending.isEmpty() || f.logs.isWriting { // neither need have an event
		f.activity.Lose()
	}
	f.logs.close()
	f.journals.next.close()
	f.activity.update(func() { f.activity.isMuted, f.activity.isOpen = false, false })
	db := f.db
	f.db = nil
	return db.Close()
}

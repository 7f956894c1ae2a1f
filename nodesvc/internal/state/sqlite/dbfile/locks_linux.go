package dbfile

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// hold says which locks a File has.
type hold uint8

const (
	holdNone    hold = iota
	holdReader       // others cannot write to the database itself
	holdWriters      // others can only read, in WAL mode
	holdIdle         // connections in WAL mode are open, and can neither read nor write
	holdAlone        // no connection can use the database, and none has it open in WAL mode
)

// locks are those that a File has of SQLite's. It has none between calls, except after Lock, and while large changes are being read.
type locks struct {
	file        *File
	hold        hold
	readerIndex *os.File // has a lock of holdReader
}

// errExclusive says that a connection keeps the database for itself.
var errExclusive = fmt.Errorf("%w: a connection keeps it locked; remove PRAGMA locking_mode=EXCLUSIVE from the service", dbformat.ErrUnsupported)

// holdReader takes the locks of a reader, if that is possible at once.
func (l *locks) holdReader() {
	f := l.file
	if l.hold != holdNone {
		return
	}
	if dbdisk.IsExclusive(f.db, dbdisk.PendingLock) || dbdisk.Lock(f.db, dbdisk.Shared, dbdisk.SharedLock) != nil {
		return
	}
	l.hold = holdReader
	if h, err := dbformat.ReadHeader(f.db); err != nil || !h.WAL {
		return
	}
	// The lock is on a descriptor of its own, because the index may be opened again meanwhile.
	if createBeside(f.path+dbpath.IndexSuffix, f.db) == nil {
		l.readerIndex, _ = dbdisk.OpenWritable(f.path + dbpath.IndexSuffix)
	}
	if l.readerIndex == nil || dbdisk.Retry(patience, func() error { return dbdisk.Lock(l.readerIndex, dbdisk.Shared, dbdisk.DatabaseReaderLock) }) != nil {
		l.releaseReader()
	}
}

func (l *locks) releaseReader() {
	if l.hold == holdReader {
		hadLog := l.readerIndex != nil
		closeFile(&l.readerIndex)
		l.release(hadLog)
	}
}

// Lock keeps others from writing until Unlock is called. It returns ErrBusy if a transaction that writes, or one with a rollback journal,
// is open for longer than wait.
func (f *File) Lock(wait time.Duration) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.endReading()
	err := dbdisk.Retry(wait, f.locks.try)
	if err == dbdisk.ErrBusy && wait > 0 && f.locks.isKeptLocked() {
		err = errExclusive
	}
	if err != nil {
		return fmt.Errorf("cannot lock %s: %w", f.name, err)
	}
	return nil
}

func (l *locks) try() error {
	err := l.lockAlone()
	if err == nil {
		l.hold = holdAlone
	} else if errors.Is(err, dbdisk.ErrLocked) {
		err = l.lockLog()
	}
	if err != nil {
		return err
	}
	l.file.activity.mute(true)
	return nil
}

// lockAlone locks the database if no connection has it open in WAL mode. Its lock does not prove that: a process loses its locks on a file
// when it closes any descriptor of it, for example after it has read the file for a download.
func (l *locks) lockAlone() (err error) {
	f := l.file
	if err := dbdisk.LockDatabase(f.db); err != nil {
		return err
	}
	w := &f.logs
	if err = w.index.open(f.path + dbpath.IndexSuffix); err == nil && dbdisk.IsIndexUsed(w.index.File) {
		err = dbdisk.ErrLocked
	}
	if err != nil {
		dbdisk.UnlockAll(f.db)
	}
	return err
}

// lockLog joins the connections that use the log, and keeps them from writing. If none reads, it keeps them from that too.
func (l *locks) lockLog() (err error) {
	f := l.file
	if err := dbdisk.Lock(f.db, dbdisk.Shared, dbdisk.SharedLock); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			l.release(false)
		}
	}()
	w := &f.logs
	if err = w.index.open(f.path + dbpath.IndexSuffix); err != nil {
		return err
	}
	if !dbdisk.IsIndexUsed(w.index.File) {
		return dbdisk.ErrLocked
	}
	if err := dbdisk.Lock(w.index.File, dbdisk.Shared, dbdisk.InUseLock); err != nil {
		return err
	}
	if w.isJoined, l.hold = true, holdIdle; dbdisk.Lock(w.index.File, dbdisk.Exclusive, dbdisk.LogLocks) == nil {
		return nil
	}
	l.hold = holdWriters
	if err := dbdisk.Lock(w.index.File, dbdisk.Exclusive, dbdisk.WriterLocks); err != nil {
		return err
	}
	if header, err := w.liveHeader(); err != nil || !header.IsValid() {
		return errors.Join(dbdisk.ErrLocked, err)
	}
	return nil
}

// KeptLocked returns an error with the remedy if a connection has the database to itself, and is in no transaction with a journal.
func (f *File) KeptLocked() error {
	if f.locks.isKeptLocked() {
		return fmt.Errorf("%s: %w", f.name, errExclusive)
	}
	return nil
}

// isKeptLocked reports whether a connection has the database to itself without being in a transaction.
func (l *locks) isKeptLocked() bool {
	f := l.file
	s := snapshot{file: f}
	defer s.close()
	return dbdisk.IsExclusive(f.db, dbdisk.SharedLock) && s.openJournal() == nil && s.journal == nil
}

// Unlock lets others write again.
func (f *File) Unlock() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.endReading()
	f.locks.unlock()
}

func (l *locks) unlock() {
	f := l.file
	f.activity.mute(false)
	l.release(f.logs.isJoined)
}

// release gives back all locks. If they were those of a connection in WAL mode, they may have kept the service's last connection from
// completing the database. Then release does that.
func (l *locks) release(wasConnection bool) {
	f := l.file
	if f.logs.isJoined {
		dbdisk.UnlockAll(f.logs.index.File)
	}
	dbdisk.UnlockAll(f.db)
	if l.hold, f.logs.isJoined = holdNone, false; wasConnection {
		_ = f.tidy() // the next connection does it
	}
}

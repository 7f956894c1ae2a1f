package databases

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

const (
	// lockWait is how long to wait for a service that is writing to a database. Most wait for 5 s themselves.
	lockWait = 5 * time.Second
	// lockedSizeMax is how much is copied at once while a service without a log cannot write.
	lockedSizeMax = 64 << 20
	// copyAttemptsMax is how often a database is copied that a service changes meanwhile.
	copyAttemptsMax = 5
	logHeaderSize   = 32
)

var (
	// errInUse says that a service uses a database in a way that allows no copy.
	errInUse = errors.New("it is in use")
	// errChanged says that a database has changed while it was copied.
	errChanged = errors.New("it has changed while it was copied")
)

// copyDatabase copies a database, with its log or journal. Other processes may use the database: they can read all the time, and
// write except while a part of at most lockedSizeMax is copied, or, if there is a log, all the time. It changes nothing in the files.
// SQLite has to recover the copy. doubt says why the copy may lack transactions; it is empty if the copy has all.
func copyDatabase(ctx context.Context, from, to string) (doubt string, err error) {
	for range copyAttemptsMax {
		if doubt, err = copyOnce(ctx, from, to); !errors.Is(err, errChanged) {
			return doubt, err
		}
		for _, suffix := range journalSuffixes { // the next attempt may find none
			if err := os.Remove(to + suffix); err != nil && !isMissing(err) {
				return "", err
			}
		}
	}
	return "", fmt.Errorf("%w: a service writes to it all the time", errInUse)
}

func copyOnce(ctx context.Context, name, to string) (doubt string, err error) {
	from, err := resolve(name)
	if err != nil {
		return "", err
	}
	file, err := os.Stat(from)
	if err != nil {
		return "", err
	}
	defer takeTurn(file).Unlock()
	db, err := os.Open(from)
	if err != nil {
		return "", err
	}
	defer db.Close() // also gives back the locks
	if err := lockForReading(ctx, db); err != nil {
		return "", err
	}
	hasLog, err := usesLog(db)
	if err != nil {
		return "", err
	}
	if doubt, err = checkOtherNames(ctx, db, file, hasLog); err != nil {
		return "", err
	}
	isInterrupted, err := copyJournal(ctx, db, to)
	switch {
	case err != nil:
	case hasLog:
		err = copyWithLog(ctx, db, from, to)
	default:
		err = copyInParts(ctx, db, to, !isInterrupted)
	}
	if now, statErr := os.Stat(name); err == nil && (statErr != nil || !os.SameFile(file, now)) {
		err = errChanged // the log may be that of the file that has replaced it
	}
	return doubt, err
}

// usesLog reports whether SQLite reads a database with a log: if its header says so, or if there is one.
func usesLog(db *os.File) (bool, error) {
	const writerFormat, withLog = 18, 2
	head := make([]byte, dbformat.HeaderSize)
	if _, err := db.ReadAt(head, 0); errors.Is(err, io.EOF) {
		return false, nil // it is empty, or damaged
	} else if err != nil {
		return false, err
	}
	return head[writerFormat] == withLog || hasContent(db.Name()+"-wal"), nil
}

// copyJournal copies the journal of an interrupted transaction, which the next connection undoes. The caller has locked the database.
func copyJournal(ctx context.Context, db *os.File, to string) (isInterrupted bool, err error) {
	if isWriting, err := isLocked(db, lockReserved); err != nil || isWriting {
		return false, err
	}
	if err = copyFile(ctx, db.Name()+"-journal", to+"-journal"); isMissing(err) {
		return false, nil
	}
	return true, err
}

// copyInParts copies a database without a log. The caller has locked it. With mayLetGo, others can write between two parts.
func copyInParts(ctx context.Context, db *os.File, to string, mayLetGo bool) error {
	before, err := stampOf(db)
	if err != nil {
		return err
	}
	return writeFile(to, func(copied *os.File) error {
		for {
			if _, err := io.CopyN(copied, db, lockedSizeMax); errors.Is(err, io.EOF) {
				return before.check(db) // programs such as cp ignore locks
			} else if err != nil {
				return err
			}
			if !mayLetGo {
				continue
			}
			if err := setLock(db, syscall.F_UNLCK, lockShared, lockSharedEnd); err != nil {
				return err
			}
			if err := lockForReading(ctx, db); err != nil {
				return err
			}
			if err := before.check(db); err != nil {
				return err
			}
		}
	})
}

// stamp differs after each transaction of a database without a log.
type stamp struct {
	size     int64
	counter  uint32
	modified int64 // in nanoseconds
}

func stampOf(db *os.File) (stamp, error) {
	info, err := db.Stat()
	if err != nil || info.Size() < dbformat.HeaderSize {
		return stamp{}, err
	}
	counter := make([]byte, 4)
	_, err = db.ReadAt(counter, 24)
	return stamp{info.Size(), binary.BigEndian.Uint32(counter), info.ModTime().UnixNano()}, err
}

// check returns errChanged if a database has another stamp by now.
func (s stamp) check(db *os.File) error {
	now, err := stampOf(db)
	if err == nil && now != s {
		return errChanged
	}
	return err
}

// copyWithLog copies a database, and then its log. A reader's lock keeps the service from restarting the log. What the service
// copies from the log to the database meanwhile is in the copied log, too.
func copyWithLog(ctx context.Context, db *os.File, from, to string) error {
	before, err := stampOf(db)
	if err != nil {
		return err
	}
	index, err := os.Open(from + "-shm")
	isUsed := err == nil
	switch {
	case isUsed:
		defer index.Close()
		err := retryLock(ctx, func() error { return setLock(index, syscall.F_RDLCK, lockLogReader, lockLogReader+1) })
		if err != nil {
			return fmt.Errorf("%w: cannot lock its log: %w", errInUse, err)
		}
	case !isMissing(err):
		return err
	}
	err = writeFile(to, func(copied *os.File) error { return copyAll(ctx, copied, db) })
	if err == nil {
		err = copyLog(ctx, from+"-wal", to+"-wal")
	}
	switch {
	case err != nil || isUsed:
		return err
	case exists(from + "-shm"):
		return errChanged // a service has opened it
	}
	return before.check(db)
}

// copyLog copies a log, again if the service has restarted it before the log was locked but written to it only now.
func copyLog(ctx context.Context, from, to string) error {
	log, err := os.Open(from)
	if isMissing(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer log.Close()
	for range copyAttemptsMax {
		before, err := headOf(log)
		if err != nil {
			return err
		}
		if err := copyFile(ctx, from, to); err != nil {
			return err
		}
		if after, err := headOf(log); err != nil || after == before {
			return err
		}
	}
	return errChanged
}

func headOf(log *os.File) (head [logHeaderSize]byte, err error) {
	if _, err = log.ReadAt(head[:], 0); errors.Is(err, io.EOF) {
		err = nil
	}
	return head, err
}

// copyFile copies a file without locks.
func copyFile(ctx context.Context, from, to string) error {
	file, err := os.Open(from)
	if err != nil {
		return err
	}
	defer file.Close()
	return writeFile(to, func(copied *os.File) error { return copyAll(ctx, copied, file) })
}

// copyAll copies what a file has at the beginning.
func copyAll(ctx context.Context, to, from *os.File) error {
	info, err := from.Stat()
	if err != nil {
		return err
	}
	for left := info.Size(); left > 0 && ctx.Err() == nil; {
		n, err := io.CopyN(to, from, min(left, lockedSizeMax))
		if left -= n; errors.Is(err, io.EOF) {
			return errChanged
		} else if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func writeFile(path string, write func(*os.File) error) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}

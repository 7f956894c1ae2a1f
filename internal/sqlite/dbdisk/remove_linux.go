package dbdisk

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// Remove deletes a database and the files beside it. Of a symbolic link it deletes only the link.
// It returns ErrBusy if a connection has the database open for longer than wait.
func Remove(path string, wait time.Duration) error {
	target, err := Target(path)
	if err == nil {
		err = removeUnused(path, target, wait)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return errors.Join(RemoveBesides(path), Unlink(path))
	}
	return err
}

// removeUnused is Remove for a path that leads to the file target.
func removeUnused(path, target string, wait time.Duration) error {
	db, err := OpenDatabase(target)
	if err != nil {
		return err
	}
	defer db.Close()
	opened, err := db.Stat()
	if err = cmp.Or(err, CheckFileSystem(db), checkLog(target)); err != nil {
		return fmt.Errorf("cannot open %s: %w", path, err)
	}
	return Retry(wait, func() error {
		defer UnlockAll(db)
		if err := lockAlone(db, target); err != nil {
			return fmt.Errorf("cannot lock %s: %w", path, err)
		}
		if now, err := os.Stat(path); err != nil || !os.SameFile(now, opened) {
			return fmt.Errorf("cannot remove %s: %w", path, dbformat.ErrChanged)
		}
		if MayBeOpen(db) {
			return ErrLocked
		}
		if err := errors.Join(RemoveBesides(path), Unlink(path)); err != nil {
			return fmt.Errorf("cannot remove %s: %w", path, err)
		}
		return nil
	})
}

// checkLog returns an error if something has the name of a database's log that SQLite could not use as one.
func checkLog(path string) error {
	log, err := OpenWritable(path + dbpath.LogSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return log.Close()
}

// lockAlone locks the database at path. The error is ErrLocked while a connection is in a transaction, or has it open in WAL mode.
func lockAlone(db *os.File, path string) error {
	if err := LockDatabase(db); err != nil {
		return err
	}
	index, err := OpenWritable(path + dbpath.IndexSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer index.Close()
	if IsIndexUsed(index) {
		return ErrLocked
	}
	return nil
}

// Unlink removes a file, if there is one.
func Unlink(path string) error {
	if err := unix.Unlink(path); err != nil && err != unix.ENOENT {
		return &fs.PathError{Op: "remove", Path: path, Err: err}
	}
	return nil
}

// RemoveBesides removes the journal, the index and the log of a database.
func RemoveBesides(path string) error {
	return errors.Join(Unlink(path+dbpath.JournalSuffix), Unlink(path+dbpath.IndexSuffix), Unlink(path+dbpath.LogSuffix))
}

package dbdisk

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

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

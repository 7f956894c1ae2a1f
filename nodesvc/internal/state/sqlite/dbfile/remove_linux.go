package dbfile

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
)

// Remove deletes the database and the files beside it. Of a symbolic link it deletes only the link. The caller has called Lock. The
// error is ErrOpen if a connection has the database open: it would go on with the deleted file.
func (f *File) Remove() error {
	err := f.whileUnused(func() error { return errors.Join(dbdisk.RemoveBesides(f.name), dbdisk.Unlink(f.name)) })
	if err != nil {
		return fmt.Errorf("cannot remove %s: %w", f.name, err)
	}
	return nil
}

// Move gives the database another name, which must be free. The caller has called Lock. The error is ErrOpen as for Remove, and
// errors.ErrUnsupported unless the database is one file with one name, on the same file system.
func (f *File) Move(to string) error {
	err := f.whileUnused(func() error {
		if f.name != f.path || f.stat.Nlink > 1 || hasContentBesides(f.path) {
			return errors.ErrUnsupported
		}
		if err := moveNew(f.name, to); errors.Is(err, unix.EXDEV) {
			return errors.ErrUnsupported
		} else if err != nil {
			return err
		}
		return dbdisk.RemoveBesides(f.name)
	})
	if err != nil {
		return fmt.Errorf("cannot move %s: %w", f.name, err)
	}
	return nil
}

// RemoveEmptyLog removes the empty log that a File has created for a database, if the database is gone.
func RemoveEmptyLog(path string) {
	log, err := os.Lstat(path + dbpath.LogSuffix)
	if _, gone := os.Lstat(path); err == nil && log.Size() == 0 && gone != nil {
		_ = dbdisk.Unlink(path + dbpath.LogSuffix) // it does no harm if it stays
	}
}

func hasContentBesides(path string) bool {
	for _, suffix := range []string{dbpath.LogSuffix, dbpath.JournalSuffix} {
		if info, err := os.Lstat(path + suffix); err == nil && info.Size() > 0 {
			return true
		}
	}
	return false
}

func (f *File) whileUnused(do func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.replaced():
		return dbformat.ErrChanged
	case f.locks.hold != holdAlone || dbdisk.MayBeOpen(f.db):
		return ErrOpen
	}
	return do()
}

// Copy writes all that is committed to a file at another path, which it replaces, and syncs it. If the database does not read as one,
// the copy is of its bytes, with its log and journal beside it. The caller has called Lock.
func (f *File) Copy(to string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.endReading()
	if err := f.copy(to); err != nil {
		return fmt.Errorf("cannot copy %s to %s: %w", f.name, to, err)
	}
	return nil
}

func (f *File) copy(to string) error {
	s, err := f.follower.newest()
	defer s.close()
	if err == nil && (s.log != nil || s.journal != nil) {
		return replaceSynced(to, func(file *os.File) error { return pageio.Write(file, s, pageio.All(s)) })
	}
	if err := copyBytes(f.db, to); err != nil {
		return err
	}
	for _, suffix := range []string{dbpath.LogSuffix, dbpath.JournalSuffix} {
		if info, err := os.Lstat(f.path + suffix); err != nil || info.Size() == 0 {
			continue
		}
		from, err := os.Open(f.path + suffix)
		if err != nil {
			return err
		}
		if err := errors.Join(copyBytes(from, to+suffix), from.Close()); err != nil {
			return err
		}
	}
	return nil
}

func copyBytes(from *os.File, to string) error {
	return replaceSynced(to, func(file *os.File) error {
		_, err := io.Copy(file, io.NewSectionReader(from, 0, math.MaxInt64))
		return err
	})
}

// replaceSynced writes a file that is either whole and on the disk, or as it was.
func replaceSynced(path string, write func(*os.File) error) error {
	temporary, err := writeTemporary(path, func(file *os.File) error {
		if err := write(file); err != nil {
			return err
		}
		return file.Sync()
	})
	if err != nil {
		return err
	}
	if err := os.Rename(temporary, path); err != nil {
		return errors.Join(err, dbdisk.Unlink(temporary))
	}
	return Sync(filepath.Dir(path))
}

// Sync makes a file or a directory durable.
func Sync(path string) error {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

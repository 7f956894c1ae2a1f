package dbfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
)

// Create writes a new database, with the owner of its directory. If mode is 0, it gets the directory's, too. If path exists, the error
// is fs.ErrExist.
func Create(path string, mode fs.FileMode, content dbformat.Content) (Mark, error) {
	mark, err := create(path, mode, content)
	if err != nil {
		return Mark{}, fmt.Errorf("cannot create %s: %w", path, err)
	}
	return mark, nil
}

func create(path string, mode fs.FileMode, content dbformat.Content) (Mark, error) {
	dir, err := os.Stat(filepath.Dir(path))
	if err != nil {
		return Mark{}, err
	}
	if mode == 0 {
		mode = dir.Mode().Perm() &^ 0o111
	}
	summed := summing{Content: content}
	var stat unix.Stat_t
	unfinished, err := writeTemporary(path, func(file *os.File) error {
		if err := errors.Join(SetOwner(file, dir, mode), pageio.Write(file, &summed, pageio.All(content))); err != nil {
			return err
		}
		return unix.Fstat(int(file.Fd()), &stat)
	})
	if err != nil {
		return Mark{}, err
	}
	if err := moveNew(unfinished, path); err != nil {
		return Mark{}, errors.Join(err, dbdisk.Unlink(unfinished))
	}
	return Mark{Stamp: stampOf(&stat), Sum: max(summed.sum, 1)}, nil
}

// writeTemporary writes a new file beside path, and returns its name. After an error nothing is left.
func writeTemporary(path string, write func(*os.File) error) (string, error) {
	temporary := dbpath.Temporary(path)
	file, err := openFile(temporary, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL, 0o600)
	if err != nil {
		return "", err
	}
	if err := errors.Join(write(file), file.Close()); err != nil {
		return "", errors.Join(err, dbdisk.Unlink(temporary))
	}
	return temporary, nil
}

// summing is a Content that adds up the hashes of the pages that are read.
type summing struct {
	dbformat.Content
	sum uint64
}

// ReadPage implements Content.
func (s *summing) ReadPage(number uint32, dst []byte) error {
	err := s.Content.ReadPage(number, dst)
	s.sum += pagehash.Of(number, dst)
	return err
}

// moveNew renames a database that is one file, unless the new name is taken.
func moveNew(from, to string) error {
	if _, err := os.Lstat(to); err == nil {
		return fs.ErrExist
	}
	// A log that a crash has left would be played into the new file.
	if err := dbdisk.RemoveBesides(to); err != nil {
		return err
	}
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) { // not all file systems know the flag
		if err = os.Link(from, to); err == nil {
			err = dbdisk.Unlink(from)
		}
	}
	return err
}

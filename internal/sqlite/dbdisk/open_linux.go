package dbdisk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// OpenDatabase opens a database to read, write and lock it. It follows no symbolic link in the last element of the path.
func OpenDatabase(path string) (*os.File, error) {
	db, err := OpenWritable(path)
	if errors.Is(err, safedir.ErrIrregular) {
		return nil, fmt.Errorf("%w: %w", dbformat.ErrUnsupported, err)
	}
	return db, err
}

// OpenWritable opens a file to read and write, also if its owner, who is this process, has made it read-only.
func OpenWritable(path string) (*os.File, error) {
	file, err := safedir.Trusted.OpenFile(path, unix.O_RDWR, 0)
	if !errors.Is(err, fs.ErrPermission) {
		return file, err
	}
	info, statErr := os.Lstat(path)
	if statErr != nil || safedir.Trusted.Chmod(path, info.Mode()|0o600) != nil {
		return nil, err
	}
	defer safedir.Trusted.Chmod(path, info.Mode()) //nolint:errcheck // the file may be gone
	return safedir.Trusted.OpenFile(path, unix.O_RDWR, 0)
}

// Target returns the file to which a symbolic link leads, or path if it is none.
func Target(path string) (string, error) {
	info, err := os.Lstat(path)
	if err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return path, err
	}
	return filepath.EvalSymlinks(path)
}

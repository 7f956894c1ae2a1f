package dbdisk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/safedir"
)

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

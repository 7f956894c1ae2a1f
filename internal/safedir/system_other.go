//go:build !linux

package safedir

import (
	"io/fs"

	"golang.org/x/sys/unix"
)

const onlyPath = unix.O_RDONLY

func openAtOnce(int, string, int, fs.FileMode) (fd int, isDecided bool, err error) {
	return -1, false, nil
}

// Path returns a path that leads to no file: only Linux has paths through descriptors.
func (d *Dir) Path(string) string { return "" }

func chmod(dir int, base string, mode uint32) error {
	return unix.Fchmodat(dir, base, mode, unix.AT_SYMLINK_NOFOLLOW)
}

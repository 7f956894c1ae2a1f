package exposure

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// firstByte is that of user 0. Each user has one byte. stead dev locks byte 0 for another purpose.
const firstByte = 0x5374656164 << 16

// lock returns a directory that is locked for a user until it is closed. It returns nil for one that this process cannot read.
func lock(path string, user int) (*os.File, error) {
	dir, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if os.IsPermission(err) || os.IsNotExist(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if err := unix.FcntlFlock(dir.Fd(), unix.F_OFD_SETLK, rangeOf(user, unix.F_RDLCK)); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}

// isLocked takes no lock itself.
func isLocked(path string, user int) bool {
	dir, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return false // it is a file, or no sidecar of this user can have opened it
	}
	defer dir.Close()
	found := rangeOf(user, unix.F_WRLCK)
	return unix.FcntlFlock(dir.Fd(), unix.F_OFD_GETLK, found) == nil && found.Type != unix.F_UNLCK
}

func rangeOf(user int, kind int16) *unix.Flock_t {
	if user == anyUser {
		return &unix.Flock_t{Type: kind, Start: firstByte, Len: 1 << 32}
	}
	return &unix.Flock_t{Type: kind, Start: firstByte + int64(user), Len: 1}
}

func pathOf(file *os.File) string {
	path, _ := os.Readlink(fmt.Sprint("/proc/self/fd/", file.Fd())) // without /proc, no sidecar runs programs
	return path
}

package keydir

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func stampOf(info fs.FileInfo) stamp {
	s := info.Sys().(*syscall.Stat_t)
	return stamp{inode: s.Ino, size: s.Size, written: s.Mtim.Nano(), changed: s.Ctim.Nano()}
}

// namesOf returns how many hard links a file has.
func namesOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Nlink) }

// isLocked reports whether a process has a lock on a part of a file.
func isLocked(file *os.File) bool {
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

// hasWriter reports whether a process can write to a file, by a descriptor or a mapping: then the kernel refuses a read lease. A file
// system without leases gets the same answer.
func hasWriter(file *os.File) (bool, error) {
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, _ = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // cannot fail for a lease that is held
	}
	if err == unix.EACCES {
		return true, errors.New("it has another owner than the sidecar")
	}
	return err != nil, nil
}

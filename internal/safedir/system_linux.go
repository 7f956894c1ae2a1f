package safedir

import (
	"io/fs"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// onlyPath opens a file without the permission to read it.
const onlyPath = unix.O_PATH

// hasOpenat2 is false before Linux 5.6, and under a filter such as systemd's RestrictSUIDSGID.
var hasOpenat2 = sync.OnceValue(func() bool {
	fd, err := unix.Openat2(unix.AT_FDCWD, "/", &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC})
	return err == nil && unix.Close(fd) == nil
})

// openAtOnce opens a path of several elements with one call. If it has not decided, the caller opens them one by one.
func openAtOnce(dir int, name string, flags int, mode fs.FileMode) (fd int, isDecided bool, err error) {
	if !strings.Contains(name, "/") || !hasOpenat2() {
		return -1, false, nil
	}
	if flags&unix.O_PATH != 0 {
		flags &^= unix.O_NONBLOCK | unix.O_NOCTTY
	}
	fd, err = unix.Openat2(dir, name, &unix.OpenHow{Flags: uint64(flags | unix.O_CLOEXEC), Mode: uint64(mode), Resolve: unix.RESOLVE_NO_SYMLINKS})
	return fd, err == nil || err == unix.ENOENT, err
}

func pathOf(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// Path returns a path to an entry of the directory itself, for code that takes paths and follows no link in their last element. It is
// valid until Close.
func (d *Dir) Path(base string) string { return pathOf(d.fd) + "/" + base }

func chmod(dir int, base string, mode uint32) error {
	if base == "." { // also without the permission to enter it
		return unix.Chmod(pathOf(dir), mode)
	} else if unix.Fchmodat(dir, base, mode, unix.AT_SYMLINK_NOFOLLOW) == nil { // it needs Linux 6.6
		return nil
	}
	fd, err := open(dir, base, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if stat := new(unix.Stat_t); unix.Fstat(fd, stat) != nil || stat.Mode&unix.S_IFMT == unix.S_IFLNK {
		return unix.ELOOP
	}
	return unix.Chmod(pathOf(fd), mode)
}

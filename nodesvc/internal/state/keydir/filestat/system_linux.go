package filestat

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/safedir"
)

// StampOf returns the stamp of a plain file.
func StampOf(info fs.FileInfo) Stamp {
	s := info.Sys().(*syscall.Stat_t)
	return Stamp{Inode: s.Ino, Size: s.Size, Written: s.Mtim.Nano(), Changed: s.Ctim.Nano()}
}

// NoAccessTime is the flag with which reads leave the time of access alone.
const NoAccessTime = unix.O_NOATIME

// AccessOf returns the time of access, in nanoseconds since 1970.
func AccessOf(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Atim.Nano() }

// StampsReads reports whether the first read of a file after a write changes its time of access. It does not on a mount with noatime.
func StampsReads(file *os.File) bool {
	var system unix.Statfs_t
	return unix.Fstatfs(int(file.Fd()), &system) == nil && system.Flags&unix.ST_NOATIME == 0
}

// NamesOf returns how many hard links a file has.
func NamesOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Nlink) }

// IsLocked reports whether a process has a lock on a part of a file.
func IsLocked(file *os.File) bool {
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

// HasWriter reports whether a process can write to a file, by a descriptor or a mapping: then the kernel refuses a read lease. A file
// system without leases gets the same answer.
func HasWriter(file *os.File) (bool, error) {
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, _ = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // cannot fail for a lease that is held
	}
	if err == unix.EACCES {
		return true, errors.New("it has another owner than the sidecar")
	}
	return err != nil, nil
}

// SyncData writes a file's pages to the disk. The next write to a mapping then changes its stamp.
func SyncData(file *os.File) error { return unix.Fdatasync(int(file.Fd())) }

// StampsMappings tries whether a write to a mapping changes the stamp of a file in a directory, once its pages are on the disk. On tmpfs,
// for one, it does not.
func StampsMappings(dir string) bool {
	file, err := os.CreateTemp(dir, ".probe")
	if err != nil {
		return false
	}
	defer file.Close()
	if _, err := file.WriteString("x"); errors.Join(err, os.Remove(file.Name())) != nil {
		return false
	}
	mapping, err := unix.Mmap(int(file.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return false
	}
	defer unix.Munmap(mapping)
	write := func() error { _, err := file.ReadAt(mapping, 0); return err } // by the kernel, so that a full disk is an error, and no signal
	err = errors.Join(write(), SyncData(file), unix.Futimes(int(file.Fd()), make([]unix.Timeval, 2)), write())
	info, statErr := file.Stat()
	return err == nil && statErr == nil && info.ModTime().Nanosecond() != 0 // it is no longer 1970, and times are fine
}

// ReportsHoles reports whether a file system is known to count all writes as data, also those that are not on the disk yet. One that
// missed some would have zeros replicated in their place.
func ReportsHoles(file *os.File) bool {
	var system unix.Statfs_t
	if unix.Fstatfs(int(file.Fd()), &system) != nil {
		return false
	}
	return system.Type == unix.EXT4_SUPER_MAGIC || system.Type == unix.XFS_SUPER_MAGIC || system.Type == unix.TMPFS_MAGIC
}

// firstHole returns the first hole in a part of a file. After an error there is none, so the rest is read.
func firstHole(file *os.File, part span) (hole span, exists bool) {
	from, err := unix.Seek(int(file.Fd()), part.from, unix.SEEK_HOLE)
	if err != nil || from >= part.to {
		return span{}, false
	}
	to, err := unix.Seek(int(file.Fd()), from, unix.SEEK_DATA)
	if err == unix.ENXIO { // no data follows
		return span{from, part.to}, true
	}
	return span{from, min(to, part.to)}, err == nil && to > from
}

// StopReadahead keeps the reads of this descriptor from bringing more of the file into the page cache.
func StopReadahead(file *os.File) {
	_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_RANDOM) // otherwise later cuts read more
}

// OutwaitStamp returns true once the writes that have set a file's stamp have ended, and the next one would set another. It waits for a
// tick of the kernel's clock, which takes 10 ms at most. It moves the file's offset.
func OutwaitStamp(file *os.File, s Stamp) bool {
	for range 24 {
		var now unix.Timespec
		if unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now) == nil && now.Nano() > s.Changed {
			_, _ = unix.Seek(int(file.Fd()), 0, unix.SEEK_DATA) // it waits for the lock that a write holds; on XFS, each read does
			return true
		}
		time.Sleep(500 * time.Microsecond)
	}
	return false
}

// BornAt returns when a file was created, in nanoseconds since 1970. It is 0 if the file system does not say.
func BornAt(root *safedir.Dir, name string) int64 {
	dir, err := root.Sub(path.Dir(name))
	if err != nil {
		return 0
	}
	defer dir.Close()
	var stat unix.Statx_t
	err = unix.Statx(unix.AT_FDCWD, dir.Path(path.Base(name)), unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME, &stat)
	if err != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return time.Unix(stat.Btime.Sec, int64(stat.Btime.Nsec)).UnixNano()
}

// HasOverlayEvents reports whether a write through overlayfs has an event in its upper directory, as it has from Linux 6.5 on.
func HasOverlayEvents() bool {
	var system unix.Utsname
	var major, minor int
	if unix.Uname(&system) == nil {
		_, _ = fmt.Sscanf(unix.ByteSliceToString(system.Release[:]), "%d.%d", &major, &minor) // an odd name counts as an old kernel
	}
	return major > 6 || major == 6 && minor >= 5
}

package safedir

import (
	"io/fs"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

var (
	kinds = map[uint32]fs.FileMode{
		unix.S_IFDIR: fs.ModeDir, unix.S_IFLNK: fs.ModeSymlink, unix.S_IFIFO: fs.ModeNamedPipe, unix.S_IFSOCK: fs.ModeSocket,
		unix.S_IFBLK: fs.ModeDevice, unix.S_IFCHR: fs.ModeDevice | fs.ModeCharDevice,
	}
	specialBits = [...]struct {
		mode fs.FileMode
		bit  uint32
	}{{fs.ModeSetgid, unix.S_ISGID}, {fs.ModeSticky, unix.S_ISVTX}}
)

// fileInfo implements fs.FileInfo. As with package os, Sys returns a *syscall.Stat_t.
type fileInfo struct {
	name string
	stat unix.Stat_t
}

func (i *fileInfo) Name() string       { return i.name }
func (i *fileInfo) Size() int64        { return i.stat.Size }
func (i *fileInfo) ModTime() time.Time { return time.Unix(i.stat.Mtim.Unix()) }
func (i *fileInfo) IsDir() bool        { return i.stat.Mode&unix.S_IFMT == unix.S_IFDIR }
func (i *fileInfo) Sys() any           { return (*syscall.Stat_t)(unsafe.Pointer(&i.stat)) } // both are the kernel's

func (i *fileInfo) Mode() fs.FileMode {
	bits := uint32(i.stat.Mode) //nolint:unconvert // it has 16 bits on macOS
	mode := fs.FileMode(bits).Perm() | kinds[bits&unix.S_IFMT]
	for _, special := range specialBits {
		if bits&special.bit != 0 {
			mode |= special.mode
		}
	}
	return mode
}

// SameFile is os.SameFile, also for the results of this package.
func SameFile(a, b fs.FileInfo) bool {
	first, second := a.Sys().(*syscall.Stat_t), b.Sys().(*syscall.Stat_t)
	return first.Ino == second.Ino && first.Dev == second.Dev
}

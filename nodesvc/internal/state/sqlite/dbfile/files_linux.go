package dbfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// openFile opens a regular file. Like SQLite, it does not follow a symbolic link.
var openFile = safedir.Trusted.OpenFile

// beside is a file that SQLite keeps beside a database.
type beside struct {
	*os.File       // nil: there is none
	stamp    Stamp // when it was opened, or last found at its path
}

// open opens the file that is at the path now, if there is one.
func (b *beside) open(path string) error { return b.openWith(dbdisk.OpenWritable, path) }

// openToRead is open for a file whose closing must have no event.
func (b *beside) openToRead(path string) error {
	return b.openWith(func(path string) (*os.File, error) { return openFile(path, unix.O_RDONLY, 0) }, path)
}

func (b *beside) openWith(open func(path string) (*os.File, error), path string) (err error) {
	b.close()
	if b.File, err = open(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var s unix.Stat_t
	err = unix.Fstat(int(b.Fd()), &s)
	b.stamp = stampOf(&s)
	return err
}

// isAt reports whether the path still leads to the open file, or still to none.
func (b *beside) isAt(path string) bool {
	var s unix.Stat_t
	if _ = unix.Lstat(path, &s); s.Ino != b.stamp.Inode { // no file has inode 0
		return false
	}
	b.stamp = stampOf(&s)
	return true
}

func (b *beside) close() {
	closeFile(&b.File)
	b.stamp = Stamp{}
}

// createBeside creates an empty file with the owner and mode of a database, as SQLite does, unless it exists.
func createBeside(path string, db *os.File) error {
	info, err := db.Stat()
	if err != nil {
		return err
	}
	if os.Geteuid() == 0 && info.Sys().(*syscall.Stat_t).Uid != 0 {
		err := createForOwner(path, info)
		isOptional := strings.HasSuffix(path, dbpath.JournalSuffix)
		if isOptional || !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	file, err := openFile(path, unix.O_RDONLY|unix.O_CREAT|unix.O_EXCL, info.Mode().Perm())
	if errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(SetOwner(file, info, info.Mode().Perm()), file.Close())
}

// createForOwner names the file only once it has its owner. SQLite would open it for reading before that, and its commit would fail.
func createForOwner(path string, like fs.FileInfo) error {
	fd, err := unix.Open(filepath.Dir(path), unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return &fs.PathError{Op: "create", Path: path, Err: err}
	}
	file := os.NewFile(uintptr(fd), path)
	defer file.Close()
	if err := SetOwner(file, like, like.Mode().Perm()); err != nil {
		return err
	}
	err = unix.Linkat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(fd), unix.AT_FDCWD, path, unix.AT_SYMLINK_FOLLOW)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return &fs.PathError{Op: "link", Path: path, Err: err}
	}
	return nil
}

// SetOwner gives a new file the owner of another one, and a mode. Only root can change an owner, and only root tries: a system call
// filter may kill others for it.
func SetOwner(file *os.File, like fs.FileInfo, mode fs.FileMode) error {
	owner := like.Sys().(*syscall.Stat_t)
	if os.Geteuid() == 0 && (owner.Uid != 0 || int(owner.Gid) != os.Getegid()) {
		_ = file.Chown(int(owner.Uid), int(owner.Gid)) // the root of a container may not either
	}
	return file.Chmod(mode)
}

// StampOf returns the stamp of a database. The error is fs.ErrNotExist if there is none.
func StampOf(path string) (Stamp, error) {
	var s unix.Stat_t
	err := unix.Lstat(path, &s)
	if err == nil && s.Mode&unix.S_IFMT == unix.S_IFLNK {
		if path, err = filepath.EvalSymlinks(path); err == nil {
			err = unix.Stat(path, &s)
		}
	}
	if err != nil {
		return Stamp{}, err
	}
	stamp := stampOf(&s)
	if unix.Lstat(path+dbpath.LogSuffix, &s) == nil && s.Size > 0 {
		stamp.LogSize, stamp.LogWritten = s.Size, s.Mtim.Nano()
	}
	return stamp, nil
}

// InodeOf returns the inode of the file to which a path leads, or 0. The path may be that of a descriptor of a deleted file.
func InodeOf(path string) uint64 {
	var s unix.Stat_t
	_ = unix.Stat(path, &s)
	return s.Ino
}

// BornAt returns when the file to which a path leads was created, in nanoseconds since 1970. It is 0 if the file system does not say.
func BornAt(path string) int64 {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &s)
	if err != nil || s.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return time.Unix(s.Btime.Sec, int64(s.Btime.Nsec)).UnixNano()
}

// ChangedAt returns when a file was last written, renamed or otherwise changed. Programs cannot set that time.
func ChangedAt(path string) (time.Time, error) {
	var s unix.Stat_t
	err := unix.Lstat(path, &s)
	return time.Unix(s.Ctim.Unix()), err
}

func stampOf(s *unix.Stat_t) Stamp { return Stamp{Inode: s.Ino, Size: s.Size, Written: s.Mtim.Nano()} }

func truncate(file *os.File, size int64) error {
	if info, err := file.Stat(); err != nil || info.Size() == size {
		return err
	}
	return file.Truncate(size)
}

func closeFile(file **os.File) {
	if *file != nil {
		_ = (*file).Close() // nothing of it needs to be durable
		*file = nil
	}
}

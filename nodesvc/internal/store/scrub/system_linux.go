package scrub

import (
	"fmt"
	"runtime/debug"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// dropCache has the kernel forget what it has cached of a file, so that reads get the bytes on the disk.
func dropCache(file vfs.File) {
	if fd := file.Fd(); fd != vfs.InvalidFd {
		_ = unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED) // only advice
	}
}

// cacheByPage turns off reading ahead, for a file that Pebble still writes. Linux caches what it reads ahead in units of up to 2 MiB, and
// each later sync of a small record would count as a write of its whole unit.
func cacheByPage(file vfs.File) {
	if fd := file.Fd(); fd != vfs.InvalidFd {
		_ = unix.Fadvise(int(fd), 0, 0, unix.FADV_RANDOM) // only advice
	}
}

// mappedRoom is how many bytes a mappedFile reserves at first.
const mappedRoom = 256 << 10

// mappedFile is a new file to which Write appends without a system call. Zeros follow what was written.
type mappedFile struct {
	vfs.File
	memory  []byte
	written int
}

// mapped returns a mappedFile, unless the file is not on a disk.
func mapped(file vfs.File) vfs.File {
	if file.Fd() == vfs.InvalidFd {
		return file
	}
	return &mappedFile{File: file}
}

// Write implements io.Writer. A file that was cut off, or a disk that fails, causes a memory fault.
func (m *mappedFile) Write(data []byte) (n int, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("cannot write: %v", cause)
		}
	}()
	if size := m.written + len(data); size > len(m.memory) {
		if err := m.grow(max(mappedRoom, 2*size)); err != nil {
			return 0, err
		}
	}
	m.written += copy(m.memory[m.written:], data)
	return len(data), nil
}

func (m *mappedFile) grow(size int) (err error) {
	_, _ = unix.Munmap(m.memory), m.Preallocate(0, int64(size)) // so that no write waits for a disk that another process has filled
	if m.memory, err = nil, unix.Ftruncate(int(m.Fd()), int64(size)); err == nil {
		m.memory, err = unix.Mmap(int(m.Fd()), 0, size, unix.PROT_WRITE, unix.MAP_SHARED)
	}
	return err
}

// Close implements io.Closer.
func (m *mappedFile) Close() error {
	_, _ = unix.Munmap(m.memory), unix.Ftruncate(int(m.Fd()), int64(m.written))
	m.memory = nil
	return m.File.Close()
}

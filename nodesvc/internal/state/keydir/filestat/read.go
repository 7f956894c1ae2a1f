package filestat

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/safedir"
)

// ReadSize is how many bytes of a file are read at once.
const ReadSize = 64 << 10

// These say how a file that is open for writing is read. Package keydir explains them in writer.go.
const (
	// Patience is how long a cut waits for a file that is half written.
	Patience = time.Second
	// RestAfter is how long a stamp must be unchanged: longer than a tick of the clock, and than a write that has set it takes to begin.
	RestAfter = 50 * time.Millisecond
	// RestSizeMin is the size from which a sync of the file costs less than reading it each time.
	RestSizeMin = 256 << 10
)

// Buffers has buffers of ReadSize.
var Buffers = sync.Pool{New: func() any { return new([ReadSize]byte) }}

// OpenUnseen opens a file so that reads leave its time of access alone, if the sidecar owns it.
func OpenUnseen(root *safedir.Dir, name string) (*os.File, error) {
	file, err := root.OpenFile(name, os.O_RDONLY|NoAccessTime, 0)
	if errors.Is(err, syscall.EPERM) {
		return root.Open(name)
	}
	return file, err
}

// ReadAt fills a buffer, with zeros if the file has shrunk. An event follows then.
func ReadAt(file io.ReaderAt, buffer []byte, at int64) error {
	n, err := file.ReadAt(buffer, at)
	clear(buffer[n:])
	if err == io.EOF {
		return nil
	}
	return err
}

// IgnoreMissing returns nil for an error that says that a file does not exist.
func IgnoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

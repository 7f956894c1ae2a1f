package disk

import (
	"errors"
	"io"
	"io/fs"
	"sync"
)

// ReadSize is how many bytes of a file are read at once.
const ReadSize = 64 << 10

// Buffers has buffers of ReadSize.
var Buffers = sync.Pool{New: func() any { return new([ReadSize]byte) }}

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

package slotlog

import (
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A sync takes about twice as long if the file has grown, because the file system must store that, too. Pebble avoids this only once it
// has old write-ahead logs to write over. So a sync writes zeros after the end of the log now and then, which Pebble ignores as it does
// the rest of an old one.
const (
	fillMax     = 256 << 10 // bytes of zeros at a time
	unsyncedMax = 32 << 10  // bytes since the last sync; with more, to write everything twice would cost more than it saves
)

// pageSize is how many bytes a log grows by at once. Linux caches a larger write in larger units, and each later sync of a small record
// counts as a write of its whole unit, also after Pebble has begun to use the file again.
const pageSize = 4 << 10

var zeros [pageSize]byte

// fillingFS is a file system whose write-ahead logs are filled with zeros ahead of their end.
type fillingFS struct{ vfs.FS }

// Unwrap implements vfs.FS.
func (f fillingFS) Unwrap() vfs.FS { return f.FS }

// Create implements vfs.FS.
func (f fillingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return file, err
	}
	return &filledFile{File: file}, nil
}

// ReuseForWrite implements vfs.FS.
func (f fillingFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.ReuseForWrite(from, to, category)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &filledFile{File: file, size: info.Size()}, nil
}

// filledFile is a write-ahead log. Pebble writes it from its start, and does not write and sync it at the same time.
type filledFile struct {
	vfs.File
	written, synced int64 // bytes of the log
	size            int64 // of the file, unless written is more
}

// Write implements io.Writer. Beyond the end of the file, it writes a page at a time.
func (f *filledFile) Write(data []byte) (n int, err error) {
	for n < len(data) && err == nil {
		restOfFile := f.size - f.written
		restOfPage := pageSize - f.written%pageSize
		end := min(len(data), n+int(max(restOfFile, restOfPage)))
		var part int
		part, err = f.File.Write(data[n:end])
		n += part
		f.written += int64(part)
	}
	return n, err
}

// SyncData implements vfs.File. It at most doubles the size of the file.
func (f *filledFile) SyncData() error {
	if f.written > f.size && f.written-f.synced <= unsyncedMax {
		if err := f.fillTo(f.written + min(f.written, fillMax)); err != nil {
			return err
		}
	}
	f.synced = f.written
	return f.File.SyncData()
}

// fillTo writes zeros from the end of the log until the file has a size.
func (f *filledFile) fillTo(size int64) error {
	for at := f.written; at < size; at += pageSize {
		if _, err := f.WriteAt(zeros[:min(pageSize, size-at)], at); err != nil {
			return err
		}
	}
	f.size = size
	return nil
}

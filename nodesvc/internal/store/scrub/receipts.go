package scrub

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
)

// A file that has lost its end looks like one that was never longer. So after each sync of a write-ahead log or the manifest, a receipt
// is appended to a file of the same name in receiptsDir. Only the first and the last receipt of a file are synced, so that the loss of the
// whole file always shows. A power cut may take others, and one that is missing or damaged proves nothing. Numbers are big-endian.
//
//	checksum32 number32 boot32 size64 closed8 count32, then count times slot16
const (
	receiptsDir     = "synced"
	flushedName     = "flushed" // in receiptsDir: the receipts of the newest write-ahead log that Pebble no longer needs
	receiptHeadSize = 4 + 4 + 4 + 8 + 1 + 4

	logSuffix      = ".log"
	manifestPrefix = "MANIFEST-"
)

// thisBoot is another number after each start of the machine. It is 0 if the system does not tell.
func thisBoot(files vfs.FS) uint32 {
	file, err := files.Open("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return 0
	}
	defer file.Close()
	id, _ := io.ReadAll(file)
	return crc32.Checksum(id, castagnoli)
}

// receipt says that a file was synced.
type receipt struct {
	number   uint32 // of the file
	boot     uint32
	size     int
	isClosed bool       // nothing more was written
	slots    []api.Slot // that have changed since the previous receipt, if the database's user calls Writing
}

func (r receipt) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(append(dst, 0, 0, 0, 0), r.number), r.boot)
	dst = append(binary.BigEndian.AppendUint64(dst, uint64(r.size)), 0)
	if r.isClosed {
		dst[len(dst)-1] = 1
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.slots)))
	for _, slot := range r.slots {
		dst = binary.BigEndian.AppendUint16(dst, uint16(slot))
	}
	binary.BigEndian.PutUint32(dst, crc32.Checksum(dst[4:], castagnoli))
	return dst
}

// readReceipts returns the receipts of a file up to the first one that is not whole. They begin with one for the empty file.
func readReceipts(files vfs.FS, dir, name string) []receipt {
	all := []receipt{{}}
	raw, _ := readFile(files, files.PathJoin(dir, receiptsDir, name))
	for len(raw) >= receiptHeadSize {
		size := receiptHeadSize + 2*int(binary.BigEndian.Uint32(raw[receiptHeadSize-4:]))
		if size > len(raw) || binary.BigEndian.Uint32(raw) != crc32.Checksum(raw[4:size], castagnoli) {
			break
		}
		r := receipt{number: binary.BigEndian.Uint32(raw[4:]), boot: binary.BigEndian.Uint32(raw[8:])}
		r.size, r.isClosed = int(binary.BigEndian.Uint64(raw[12:])), raw[20] != 0
		for slot := range slices.Chunk(raw[receiptHeadSize:size], 2) {
			r.slots = append(r.slots, api.Slot(binary.BigEndian.Uint16(slot)))
		}
		all, raw = append(all, r), raw[size:]
	}
	return all
}

// numberOf returns the number in the name of a file, or 0 if it has another prefix or suffix.
func numberOf(name, prefix, suffix string) uint32 {
	name, hasPrefix := strings.CutPrefix(name, prefix)
	name, hasSuffix := strings.CutSuffix(name, suffix)
	if number, err := strconv.ParseUint(name, 10, 32); hasPrefix && hasSuffix && err == nil {
		return uint32(number)
	}
	return 0
}

// receiptsFS is the file system of a database. It keeps the receipts, and recognizes reads that fail because of damage. The database
// also works without receipts, so errors about them are ignored.
type receiptsFS struct {
	vfs.FS
	dir     string
	writing atomic.Pointer[[]api.Slot]

	mu      sync.Mutex
	flushed uint32 // the number in flushedName, if this process has put it there
}

// Unwrap implements vfs.FS.
func (r *receiptsFS) Unwrap() vfs.FS { return r.FS }

// Open implements vfs.FS.
func (r *receiptsFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := r.FS.Open(name, options...)
	if strings.HasSuffix(name, blobSuffix) {
		file, err = blobFile{file, name}, checkBlobs(name, file, err)
	}
	if err != nil {
		return nil, ReadError(err)
	}
	return checkedFile{file}, nil
}

// Create implements vfs.FS.
func (r *receiptsFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := r.FS.Create(name, category)
	return r.track(name, file, category), err
}

// ReuseForWrite implements vfs.FS.
func (r *receiptsFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	r.retire(r.PathBase(from))
	file, err := r.FS.ReuseForWrite(from, to, category)
	return r.track(to, file, category), err
}

// Remove implements vfs.FS.
func (r *receiptsFS) Remove(name string) error {
	r.retire(r.PathBase(name))
	return r.FS.Remove(name)
}

// track returns a file that writes receipts, if it is one that needs them.
func (r *receiptsFS) track(path string, file vfs.File, category vfs.DiskWriteCategory) vfs.File {
	name := r.PathBase(path)
	number := max(numberOf(name, "", logSuffix), numberOf(name, manifestPrefix, ""))
	if file == nil || number == 0 {
		return file
	}
	receipts, err := r.FS.Create(r.PathJoin(r.dir, receiptsDir, name), category)
	if err != nil {
		return file
	}
	if strings.HasSuffix(name, logSuffix) {
		receipts = mapped(receipts)
	}
	return &trackedFile{File: file, fs: r, receipts: receipts, last: receipt{number: number, boot: thisBoot(r.FS)}}
}

// retire removes the receipts of a file that is no longer needed.
func (r *receiptsFS) retire(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	path, number := r.PathJoin(r.dir, receiptsDir, name), numberOf(name, "", logSuffix)
	if number > r.flushed && r.Rename(path, r.PathJoin(r.dir, receiptsDir, flushedName)) == nil {
		r.flushed = number
	} else if number > 0 || strings.HasPrefix(name, manifestPrefix) {
		_ = r.FS.Remove(path)
	}
}

// trackedFile is a write-ahead log or a manifest. Pebble writes it from its start, and makes one call at a time.
type trackedFile struct {
	vfs.File
	fs       *receiptsFS
	receipts vfs.File
	written  int
	last     receipt
	buffer   []byte
}

// Write implements io.Writer.
func (f *trackedFile) Write(data []byte) (int, error) {
	n, err := f.File.Write(data)
	f.written += n
	return n, err
}

// Sync implements vfs.File.
func (f *trackedFile) Sync() error { return f.synced(f.File.Sync()) }

// SyncData implements vfs.File.
func (f *trackedFile) SyncData() error { return f.synced(f.File.SyncData()) }

// synced writes a receipt, unless the sync has failed with err.
func (f *trackedFile) synced(err error) error {
	if err != nil {
		return err
	}
	isFirst := f.last.size == 0
	f.last.size, f.last.slots = f.written, nil
	if slots := f.fs.writing.Load(); slots != nil {
		f.last.slots = *slots
	}
	f.buffer = f.last.append(f.buffer[:0])
	_, _ = f.receipts.Write(f.buffer)
	if isFirst || f.last.isClosed {
		_ = errors.Join(f.receipts.Sync(), SyncDir(f.fs.FS, f.fs.PathJoin(f.fs.dir, receiptsDir)))
	}
	return nil
}

// Close implements io.Closer.
func (f *trackedFile) Close() error {
	if f.last.isClosed = f.written == f.last.size; f.last.isClosed {
		_ = f.synced(nil)
	}
	_ = f.receipts.Close()
	return f.File.Close()
}

package slotstore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// Large runs of values with one owner go into a file of package blob, and the database gets a pointer in place of each (blobwrite.go).
// Readers and snapshots see the values. A sweep removes a file when all of its pointers are gone (blobsweep.go).
//
// A value is a pointer if it begins with the name of a file that may have its key. Names are random, and no client learns them. What
// Batch.Append has added follows the pointer.
const (
	// blobMark begins each name, so that few other values need a second look.
	blobMark = "\xb1\x0b"
	// blobsLayout is added to the layout with the first file, so that earlier versions refuse the store.
	blobsLayout = " with blobs"
)

var errBlobEntry = errors.New("malformed description of a file")

// blobFile describes a file. Keys are those of the database.
type blobFile struct {
	name        blob.Name
	first, last []byte // of the keys whose values it has

	// blobs.mu guards these.
	size      int  // bytes of values in it
	used      int  // bytes to which pointers led at the last sweep
	isTouched bool // pointers may have gone since
}

func (f *blobFile) slot() api.Slot { return api.Slot(binary.BigEndian.Uint16(f.first[1:])) }

func (f *blobFile) overlaps(first, last []byte) bool {
	return bytes.Compare(first, f.last) <= 0 && bytes.Compare(f.first, last) <= 0
}

func (f *blobFile) entryKey() []byte { return append(headerKey(f.slot()), f.name[:]...) }

func (f *blobFile) entry(size int) []byte {
	entry := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(size)), uint32(len(f.first)))
	return slices.Concat(entry, f.first, f.last)
}

func isBlobEntry(key []byte) bool {
	return len(key) == slotPrefixSize+1+len(blob.Name{}) && key[0] == slotRecords && key[slotPrefixSize] == partHeader
}

func readBlobEntry(key, entry []byte) (*blobFile, error) {
	if len(entry) < 8 {
		return nil, errBlobEntry
	}
	size, length, keys := int(binary.BigEndian.Uint32(entry)), int(binary.BigEndian.Uint32(entry[4:])), bytes.Clone(entry[8:])
	if length <= slotPrefixSize || length >= len(keys) {
		return nil, errBlobEntry
	}
	return &blobFile{name: blob.Name(key[slotPrefixSize+1:]), first: keys[:length:length], last: keys[length:], size: size, used: size, isTouched: true}, nil
}

// blobs knows the files of a store. A store that can have none has nil.
type blobs struct {
	*blob.Dir
	db          *database
	owner       func(key []byte) []byte
	sizeMin     int
	ofRecord    atomic.Pointer[func(api.Slot, ownership.Seq) (path string, size int)] // see WriteBlobs; nil: no new files are written
	writeLayout func() error

	mu     sync.RWMutex
	byName map[blob.Name]*blobFile
	bySlot map[api.Slot]map[string][]*blobFile // and by owner
}

func (s *pebbleStore) WriteBlobs(ofRecord func(api.Slot, ownership.Seq) (path string, size int)) {
	if s.blobs != nil {
		s.blobs.ofRecord.Store(&ofRecord)
	}
}

func newBlobs(dir *blob.Dir, format Format) *blobs {
	return &blobs{
		Dir: dir, owner: format.Owner, sizeMin: max(format.BlobSizeMin, blob.SizeMin),
		byName: make(map[blob.Name]*blobFile), bySlot: make(map[api.Slot]map[string][]*blobFile),
	}
}

// ownerOf returns what Format.Owner does for a key of the database.
func (b *blobs) ownerOf(key []byte) []byte { return b.owner(key[slotPrefixSize:]) }

func (b *blobs) add(f *blobFile) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bySlot[f.slot()] == nil {
		b.bySlot[f.slot()] = make(map[string][]*blobFile)
	}
	owners, owner := b.bySlot[f.slot()], string(b.ownerOf(f.first))
	b.byName[f.name], owners[owner] = f, append(owners[owner], f)
}

func (b *blobs) forget(f *blobFile) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.byName, f.name)
	owners, owner := b.bySlot[f.slot()], string(b.ownerOf(f.first))
	if owners[owner] = slices.DeleteFunc(owners[owner], func(other *blobFile) bool { return other == f }); len(owners[owner]) == 0 {
		delete(owners, owner)
	}
}

// pointerIn returns the pointer with which the value of a key begins, if it does.
func (b *blobs) pointerIn(key, value []byte) (p blob.Pointer, isPointer bool) {
	if b == nil || len(value) < blob.PointerSize || string(value[:len(blobMark)]) != blobMark {
		return p, false
	}
	b.mu.RLock()
	f := b.byName[blob.Name(value)]
	b.mu.RUnlock()
	return blob.ReadPointer(value), f != nil && f.overlaps(key, key)
}

// resolve returns the value that the user has stored for a key. It may be in the buffer, which can grow.
func (b *blobs) resolve(key, stored []byte, buffer *[]byte) ([]byte, error) {
	p, isPointer := b.pointerIn(key, stored)
	if !isPointer {
		return stored, nil
	}
	value, err := b.Read((*buffer)[:0], p)
	if err != nil {
		return nil, err
	}
	*buffer = append(value, stored[blob.PointerSize:]...)
	return *buffer, nil
}

// beginReading keeps the pointers valid that the caller is about to read.
func (b *blobs) beginReading() *blob.Reading {
	if b == nil {
		return nil
	}
	return b.BeginReading()
}

// sizeOf returns how many bytes a slot has in files.
func (b *blobs) sizeOf(slot api.Slot) (size uint64) {
	if b == nil {
		return 0
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	for _, files := range b.bySlot[slot] {
		for _, f := range files {
			size += uint64(f.used)
		}
	}
	return size
}

// checker returns the scrub.Schema.Check with which a repair finds the slots whose files are damaged. A slot's entries precede its values.
func (b *blobs) checker(format Format) func(key, value []byte) error {
	if b == nil {
		return nil
	}
	found, buffer := newBlobs(b.Dir, format), []byte(nil)
	return func(key, value []byte) error {
		if !isBlobEntry(key) {
			_, err := found.resolve(key, value, &buffer)
			return err
		}
		f, err := readBlobEntry(key, value)
		if err == nil {
			found.add(f)
		}
		return err
	}
}

// loadBlobs finds the files of the store, and begins the sweeps. The first one looks at all files.
func (s *pebbleStore) loadBlobs() error {
	b := s.blobs
	if b == nil {
		return nil
	}
	b.writeLayout = sync.OnceValue(func() error {
		return s.db.write(s.db.durably, func(batch *pebble.Batch) error { return batch.Set(layoutKey, []byte(s.format.Layout+blobsLayout), nil) })
	})
	if err := b.readEntries(); err != nil {
		return err
	}
	if _, damage := s.files.Damage(); damage != nil && s.newMender != nil {
		if err := s.mendBlobs(); err != nil {
			return err
		}
	}
	names, err := b.Names()
	if err != nil {
		return err
	}
	present := make(map[blob.Name]bool, len(names))
	for _, name := range names {
		present[name] = true
	}
	for name, f := range b.byName {
		if present[name] {
			continue
		}
		if pointers, _, err := b.pointersTo(f); err != nil || pointers != nil { // otherwise the sweep removes its entry
			return s.db.failRead(cmp.Or(err, scrub.Classify(b.Path(name), fs.ErrNotExist)))
		}
	}
	if err := b.Tidy(s.files.Damage, slices.DeleteFunc(names, func(name blob.Name) bool { return b.byName[name] != nil })); err != nil {
		return fmt.Errorf("cannot remove unused files: %w", err)
	}
	if b.Start(s.Error, b.sweepTouched); len(b.byName) == 0 {
		return nil
	}
	b.Schedule()
	return b.writeLayout() // a repair may have lost it
}

func (b *blobs) readEntries() error {
	entries, err := b.db.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte{slotRecords}, UpperBound: []byte{slotRecords + 1}})
	if err != nil {
		return err
	}
	for more := entries.First(); more && err == nil; {
		switch key := entries.Key(); {
		case isBlobEntry(key):
			var f *blobFile
			if f, err = readBlobEntry(key, entries.Value()); err == nil {
				b.add(f)
			}
			more = entries.Next()
		case len(key) <= slotPrefixSize || key[slotPrefixSize] == partHeader:
			more = entries.Next()
		default:
			more = entries.SeekGE(append(bytes.Clone(key[:slotPrefixSize]), partEnd, 0))
		}
	}
	if err = errors.Join(err, entries.Error(), entries.Close()); err != nil {
		return b.db.failRead(err)
	}
	return nil
}

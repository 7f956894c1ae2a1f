package slotstore

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/klauspost/compress/s2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// packGain is the part of a value that compression must save, 1/packGain.
const packGain = 8

// buffers has room for values that are read from a file, or written to one.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// commitSlot is commit for the batch of a slot.
func (s *pebbleStore) commitSlot(b *pebbleBatch, options *pebble.WriteOptions) (err error) {
	if s.blobs == nil {
		return s.db.commit(b.batch, options, nil)
	}
	w := blobWriter{blobs: s.blobs, to: b.batch, made: b.linked}
	touched := s.blobs.touchedBy(b.slot, b.batch)
	if b.linked == nil && s.blobs.mayWrite(b.batch.Len()) {
		w.to = s.db.pebble.NewBatch()
		err = cmp.Or(w.separate(b.batch), b.batch.Close())
	}
	if len(w.made) > 0 && err == nil {
		err = cmp.Or(s.blobs.Sync(), s.blobs.writeLayout())
	}
	if err := s.db.commit(w.to, options, err); err != nil {
		return err
	}
	s.blobs.touch(append(touched, w.made...)) // a later change of the batch may have replaced values of the new ones
	return nil
}

// mayWrite reports whether so many bytes go into a file.
func (b *blobs) mayWrite(size int) bool {
	return b != nil && size >= b.sizeMin && b.ofRecord.Load() != nil
}

// touchedBy returns the files that may lose pointers by a batch.
func (b *blobs) touchedBy(slot api.Slot, batch *pebble.Batch) (touched []*blobFile) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	owners := b.bySlot[slot]
	if len(owners) == 0 {
		return nil
	}
	var keys [][]byte // of one owner, ascending
	endKeys := func() {
		for _, f := range owners[string(b.ownerOf(keys[0]))] {
			if at, _ := slices.BinarySearchFunc(keys, f.first, bytes.Compare); at < len(keys) && f.overlaps(keys[at], keys[at]) {
				touched = append(touched, f)
			}
		}
		keys = keys[:0]
	}
	for changes := batch.Reader(); ; {
		kind, key, value, ok, _ := changes.Next() // commit meets the same error
		if ok && (kind == pebble.InternalKeyKindMerge || kind != pebble.InternalKeyKindRangeDelete && owners[string(b.ownerOf(key))] == nil) {
			continue
		}
		if len(keys) > 0 && (!ok || !b.follows(key, keys[len(keys)-1])) {
			endKeys()
		}
		if !ok {
			return touched
		} else if kind != pebble.InternalKeyKindRangeDelete {
			keys = append(keys, key)
			continue
		}
		for _, files := range owners {
			touched = append(touched, slices.DeleteFunc(slices.Clone(files), func(f *blobFile) bool { return !f.overlaps(key, value) })...)
		}
	}
}

// touch has the next sweep look at files.
func (b *blobs) touch(files []*blobFile) {
	if len(files) == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, f := range files {
		f.isTouched = true
	}
	b.Schedule()
}

// blobWriter copies a batch, with pointers in place of its large runs.
type blobWriter struct {
	blobs *blobs
	to    *pebble.Batch
	made  []*blobFile

	run  []Entry // values of one owner, in the order of their keys
	size int     // of these
}

func (w *blobWriter) separate(from *pebble.Batch) (err error) {
	for changes := from.Reader(); err == nil; {
		kind, key, value, ok, readErr := changes.Next()
		if !ok {
			return cmp.Or(readErr, w.endRun())
		}
		isOwned := kind == pebble.InternalKeyKindSet && w.blobs.ownerOf(key) != nil
		if !isOwned || len(w.run) > 0 && !w.blobs.follows(key, w.run[len(w.run)-1].Key) {
			if err := w.endRun(); err != nil {
				return err
			}
		}
		switch {
		case isOwned:
			w.run, w.size = append(w.run, Entry{key, value}), w.size+len(value)
		case kind == pebble.InternalKeyKindSet:
			err = w.to.Set(key, value, nil)
		case kind == pebble.InternalKeyKindMerge:
			err = w.to.Merge(key, value, nil)
		case kind == pebble.InternalKeyKindDelete:
			err = w.to.Delete(key, nil)
		default:
			err = w.to.DeleteRange(key, value, nil)
		}
	}
	return err
}

// endRun adds the run to the copy.
func (w *blobWriter) endRun() (err error) {
	run, size := w.run, w.size
	if w.run, w.size = w.run[:0], 0; size < w.blobs.sizeMin {
		for _, e := range run {
			err = cmp.Or(err, w.to.Set(e.Key, e.Value, nil))
		}
		return err
	}
	name := blob.NewName([]byte(blobMark))
	pointers, err := w.pack(name, run)
	if err != nil {
		return err
	}
	return w.point(name, run, pointers)
}

// point adds a new file, with a pointer for each value of its run.
func (w *blobWriter) point(name blob.Name, run []Entry, pointers []blob.Pointer) (err error) {
	f := &blobFile{name: name, first: bytes.Clone(run[0].Key), last: bytes.Clone(run[len(run)-1].Key)}
	var raw [blob.PointerSize]byte
	for i, p := range pointers {
		f.size, err = f.size+int(p.Length), cmp.Or(err, w.to.Set(run[i].Key, p.Append(raw[:0]), nil))
	}
	f.used, w.made = f.size, append(w.made, f)
	w.blobs.add(f)
	return cmp.Or(err, w.to.Set(f.entryKey(), f.entry(f.size), nil))
}

// share adds the slices of a record to its batch: as pointers into the log's file if they are one run, and all that the record has.
func (b *blobs) share(to *pebbleBatch) error {
	name, run, start, isLinked := blob.NewName([]byte(blobMark)), to.slices, 0, false
	if to.batch.Empty() && len(run) > 0 && b.mayWrite(len(to.record)) && b.isRun(run) {
		if path, size := (*b.ofRecord.Load())(to.slot, to.seq); size >= len(to.record) {
			var err error
			if isLinked, err = b.Link(name, path); err != nil {
				return err
			}
			start = size - len(to.record)
		}
	}
	if !isLinked {
		for _, e := range run {
			to.keep(to.batch.Set(e.Key, e.Value, nil))
		}
		return nil
	}
	w, pointers := blobWriter{blobs: b, to: to.batch}, make([]blob.Pointer, len(run))
	for i, e := range run {
		pointers[i] = blob.PointTo(name, start+offsetIn(to.record, e.Value), e.Value, len(e.Value))
	}
	err := w.point(name, run, pointers)
	to.linked = w.made
	return err
}

// offsetIn returns where a slice of a record begins in it, or -1 if part is no such slice.
func offsetIn(record, part []byte) int {
	if at := cap(record) - cap(part); len(part) > 0 && at >= 0 && at+len(part) <= len(record) && &record[at] == &part[0] {
		return at
	}
	return -1
}

func (b *blobs) isRun(values []Entry) bool {
	for i := 1; i < len(values); i++ {
		if !b.follows(values[i].Key, values[i-1].Key) {
			return false
		}
	}
	return b.ownerOf(values[0].Key) != nil
}

// follows reports whether a key continues a run that ends with another.
func (b *blobs) follows(key, last []byte) bool {
	return bytes.Equal(b.ownerOf(key), b.ownerOf(last)) && bytes.Compare(key, last) > 0
}

// pack writes a run to a file, and compresses each value that gains by it.
func (w *blobWriter) pack(name blob.Name, run []Entry) ([]blob.Pointer, error) {
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	pointers, content := make([]blob.Pointer, len(run)), (*buffer)[:0]
	for i, e := range run {
		at, room := len(content), s2.MaxEncodedLen(len(e.Value))
		if room < 0 {
			return nil, errors.New("a value is too large")
		}
		content = slices.Grow(content, room)
		//lint:ignore SA1019 S2 is part of the stored format
		if packed := s2.Encode(content[at:at+room], e.Value); len(packed) < len(e.Value)-len(e.Value)/packGain {
			content = append(content, packed...)
		} else {
			content = append(content, e.Value...)
		}
		pointers[i] = blob.PointTo(name, at, content[at:], len(e.Value))
	}
	*buffer = content
	return pointers, w.blobs.Write(name, content)
}

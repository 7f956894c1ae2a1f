package slotlog

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// turnSize is how many bytes a file may have that is written beside others.
const turnSize = 1 << 20

// recordBlobs keeps each large record in a file of package blob. A name begins with the slot and the number of its record.
type recordBlobs struct {
	*blob.Dir
	turn    chan struct{} // see writeInTurn
	exist   atomic.Bool   // there may be files
	pending sync.Map      // has the names to which the database does not point yet
}

func isBlob(entry Entry) bool { return len(entry.Record) >= blob.SizeMin }

// write writes the large records of a write to files, and returns a pointer for each entry, which is zero for the others.
func (b *recordBlobs) write(w *write) ([]blob.Pointer, error) {
	b.exist.Store(true)
	pointers := make([]blob.Pointer, len(w.entries))
	for i, entry := range w.entries {
		if !isBlob(entry) {
			continue
		}
		name := blob.NewName(recordKey(w.slot, entry.Seq)[1:])
		b.pending.Store(name, nil)
		if err := b.writeInTurn(name, entry.Record); err != nil {
			return nil, err
		}
		pointers[i] = blob.PointTo(name, 0, entry.Record, len(entry.Record))
	}
	return pointers, b.Sync()
}

// writeInTurn writes a file. Those of more than turnSize take turns, so that small records have few bytes to wait for.
func (b *recordBlobs) writeInTurn(name blob.Name, record []byte) error {
	if len(record) > turnSize {
		b.turn <- struct{}{}
		defer func() { <-b.turn }()
	}
	return b.Write(name, record)
}

// committed is called when the database has some writes.
func (b *recordBlobs) committed(writes []*write) {
	for _, w := range writes {
		for _, p := range w.pointers {
			b.pending.Delete(p.File)
		}
		if w.from < w.to && b.exist.Load() {
			b.Schedule()
		}
	}
}

// check is the scrub.Schema.Check with which a repair finds the slots whose files are damaged.
func (b *recordBlobs) check(key, value []byte) error {
	if p, isPointer := pointerIn(key, value); isPointer {
		return b.Verify([]blob.Pointer{p}, func(int) error { return nil })
	}
	return nil
}

// pointerIn returns the pointer in a value of the database, if it is a record in a file.
func pointerIn(key, value []byte) (p blob.Pointer, isPointer bool) {
	if len(key) != recordKeySize || key[0] != recordKeys {
		return p, false
	}
	stored, err := readRecord(0, value)
	return stored.pointer, err == nil && stored.pointer != blob.Pointer{}
}

// pointerOf returns the pointer of a record, which is zero unless the record is in a file.
func (d *disk) pointerOf(slot api.Slot, seq ownership.Seq) (p blob.Pointer, err error) {
	defer d.recoverPanic(&err)
	err = d.iterate(recordKey(slot, seq), pieceKey(slot, seq, 0), func(records *pebble.Iterator) error {
		if records.First() {
			p, _ = pointerIn(records.Key(), records.Value())
		}
		return nil
	})
	return p, err
}

// BlobOf returns the file that has a record and nothing else, with its size, or "". The record is durable, and not applied yet.
func BlobOf(store Store, slot api.Slot, seq ownership.Seq) (path string, size int) {
	if d, isOnDisk := store.(*diskStore); isOnDisk && d.Err() == nil {
		if p, _ := d.disk.pointerOf(slot, seq); p.Size > 0 { // the caller can do without
			return d.disk.blobs.Path(p.File), int(p.Size)
		}
	}
	return "", 0
}

// unusedBlobs returns the files whose records are gone.
func (d *disk) unusedBlobs() (unused []blob.Name, err error) {
	names, err := d.blobs.Names()
	for _, name := range names {
		if _, isPending := d.blobs.pending.Load(name); isPending || err != nil {
			continue
		}
		var p blob.Pointer
		if p, err = d.pointerOf(api.Slot(binary.BigEndian.Uint16(name[:])), ownership.Seq(binary.BigEndian.Uint64(name[2:]))); p.File != name {
			unused = append(unused, name)
		}
	}
	if err != nil {
		return nil, err
	}
	if len(names) > 0 {
		d.blobs.exist.Store(true)
	}
	return unused, nil
}

// startSweeps removes what a crash has left, and has files removed with their records from now on.
func (d *disk) startSweeps() error {
	unused, err := d.unusedBlobs()
	if err == nil {
		err = d.blobs.Tidy(d.files.Damage, unused)
	}
	if err == nil {
		d.blobs.Start(d.Error, d.sweep)
	}
	return err
}

func (d *disk) sweep(ctx context.Context) (err error) {
	defer d.recoverPanic(&err)
	unused, err := d.unusedBlobs()
	if err != nil || len(unused) == 0 {
		return err
	}
	if err := cmp.Or(d.db.LogData(nil, pebble.Sync), d.Err(), d.blobs.AwaitReaders(ctx)); err != nil { // trims are not synced
		return err
	}
	for _, name := range unused {
		err = errors.Join(err, d.blobs.Remove(name))
	}
	return errors.Join(err, d.blobs.Sync())
}

// verifyBlobs reads the files of the records whose number modulo parts is part.
func (d *disk) verifyBlobs(part, parts int, pace func(bytes int) error) (err error) {
	defer d.recoverPanic(&err)
	if found, closer, err := d.db.Get(layoutKey); err == nil {
		if isPlain := string(found) == storeLayout; closer.Close() == nil && isPlain && !d.blobs.exist.Load() {
			return nil
		}
	}
	var keys [][]byte
	err = d.iterate([]byte{recordKeys}, []byte{metaKeys}, func(records *pebble.Iterator) error {
		for valid := records.First(); valid; valid = records.Next() {
			_, seq, notRecord := readRecordKey(records.Key())
			if value := records.LazyValue(); notRecord == nil && int(seq%ownership.Seq(parts)) == part && value.Len() == recordHeadSize+blob.PointerSize {
				keys = append(keys, slices.Clone(records.Key()))
			}
		}
		return nil
	})
	for i := 0; i < len(keys) && err == nil; i++ {
		err = d.verifyBlob(keys[i], pace)
	}
	if err != nil {
		return fmt.Errorf("cannot verify the log: %w", err)
	}
	return nil
}

func (d *disk) verifyBlob(key []byte, pace func(bytes int) error) error {
	defer d.blobs.BeginReading().End()
	slot, seq, _ := readRecordKey(key)
	p, err := d.pointerOf(slot, seq)
	if err != nil || p.Size == 0 {
		return err
	}
	return d.blobs.Verify([]blob.Pointer{p}, pace)
}

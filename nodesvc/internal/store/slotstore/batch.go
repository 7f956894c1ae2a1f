package slotstore

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// Batch collects what a record changes in a slot.
type Batch interface {
	// Header returns the user's part of the slot's header. In an empty slot its bytes are 0. The user may change them.
	Header() []byte
	// Local returns another part, which snapshots do not have. It is 0 in an empty slot, and after Restore.
	Local() []byte

	// Set stores a value, which consists of parts.
	Set(key []byte, parts ...[]byte)
	// Append appends data to a value. If there is none, the data becomes the value. Only data is written, and reads join the parts.
	Append(key, data []byte)
	// Ahead stores values before the batch is stored, and apart from it. If the process ends in between, they are there although the record
	// does not count as applied. So they must be where nothing reads them without the rest of the batch. Many of them are written as a
	// table, which is much less work than to write them with the batch.
	Ahead(fill func(Batch) error) error
	// AheadOf is Ahead for all the data of the record that is applied. fill only calls Set, once for each key. If the values are slices of the
	// record, and the log has that in a file, the store uses the same file.
	AheadOf(record []byte, fill func(Batch) error) error

	// Delete deletes a value, if there is one.
	Delete(key []byte)
	// DeleteRange deletes the stored values from from up to, not including, to. Those that the batch sets before may remain.
	DeleteRange(from, to []byte)
	// DeleteCopies is DeleteRange for values that the slot also has elsewhere. It is no reason for a purge.
	DeleteCopies(from, to []byte)
	// PurgeLater says that the purge of what the batch deletes may wait: see Deletion.MayWait.
	PurgeLater()
}

type pebbleBatch struct {
	header, local []byte

	store   *pebbleStore
	slot    api.Slot
	seq     ownership.Seq
	record  []byte      // see AheadOf
	slices  []Entry     // values that are slices of it, and not in the batch yet
	linked  []*blobFile // for which the batch has pointers
	batch   *pebble.Batch
	deletes bool
	err     error // the first one; Update returns it

	mayPurgeLater bool
}

func (b *pebbleBatch) Header() []byte { return b.header }

func (b *pebbleBatch) Local() []byte { return b.local }

func (b *pebbleBatch) Set(key []byte, parts ...[]byte) {
	if len(parts) == 1 && offsetIn(b.record, parts[0]) >= 0 {
		b.slices = append(b.slices, Entry{keyOf(b.slot, key), parts[0]})
		return
	}
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	deferred := b.batch.SetDeferred(slotPrefixSize+len(key), size)
	appendKey(deferred.Key[:0], b.slot, key)
	value := deferred.Value[:0]
	for _, part := range parts {
		value = append(value, part...)
	}
	b.keep(deferred.Finish())
}

func (b *pebbleBatch) Append(key, data []byte) { b.keep(b.batch.Merge(keyOf(b.slot, key), data, nil)) }

func (b *pebbleBatch) Ahead(fill func(Batch) error) error {
	return b.store.writeSlot(b.slot, pebble.NoSync, func(ahead *pebbleBatch) error { return fill(ahead) })
}

func (b *pebbleBatch) AheadOf(record []byte, fill func(Batch) error) error {
	return b.store.writeSlot(b.slot, pebble.NoSync, func(ahead *pebbleBatch) error {
		ahead.seq, ahead.record = b.seq, record
		if err := fill(ahead); err != nil {
			return err
		}
		return b.store.blobs.share(ahead)
	})
}

func (b *pebbleBatch) Delete(key []byte) {
	b.deletes = true
	b.keep(b.batch.Delete(keyOf(b.slot, key), nil))
}

func (b *pebbleBatch) DeleteRange(from, to []byte) {
	b.keep(b.deleteRange(keyOf(b.slot, from), keyOf(b.slot, to)))
}

func (b *pebbleBatch) DeleteCopies(from, to []byte) {
	deletes := b.deletes
	b.DeleteRange(from, to)
	b.deletes = deletes
}

func (b *pebbleBatch) PurgeLater() { b.mayPurgeLater = true }

func (b *pebbleBatch) keep(err error) {
	if b.err == nil {
		b.err = err
	}
}

// deletionsMax is how many keys of a slot are deleted one by one. More are deleted by one deletion of the range, but Pebble sorts
// all of those that are in memory again before the next read.
const deletionsMax = 64

// deleteAll deletes the slot, with its header.
func (b *pebbleBatch) deleteAll() error { return b.deleteRange(slotRange(b.slot)) }

func (b *pebbleBatch) deleteRange(from, to []byte) error {
	keys, err := b.store.db.pebble.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	var found [][]byte
	for ok := keys.First(); ok && len(found) <= deletionsMax; ok = keys.Next() {
		found = append(found, bytes.Clone(keys.Key()))
	}
	if err := keys.Close(); err != nil {
		return err
	}
	b.deletes = b.deletes || len(found) > 0
	if len(found) > deletionsMax {
		return b.batch.DeleteRange(from, to, nil)
	}
	for _, key := range found {
		if err := b.batch.Delete(key, nil); err != nil {
			return err
		}
	}
	return nil
}

package slotstore

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// Cursor reads values that follow each other, which is much less work than to look up each. One goroutine at a time may use it.
type Cursor interface {
	// Seek goes to the first value whose key is at least key.
	Seek(key []byte) error
	// SeekBefore goes to the last value whose key is less than key.
	SeekBefore(key []byte) error
	// Next goes to the next value.
	Next() error
	// Previous goes to the previous value.
	Previous() error
	// Entry returns the value at which the cursor stands; ok is false if there is none. It is valid until the cursor moves.
	Entry() (e Entry, ok bool, err error)
	// Peek is Entry without reading the value, of which it returns the size in bytes.
	Peek() (key []byte, size int, ok bool)
	// Close releases the cursor.
	Close() error
}

type pebbleCursor struct {
	reader  pebbleReader
	entries *pebble.Iterator
	reading *blob.Reading
	buffer  []byte
}

func (r pebbleReader) Cursor(from, to []byte) (_ Cursor, err error) {
	defer r.store.db.recoverPanic(&err)
	if err := r.store.Err(); err != nil {
		return nil, err
	}
	reading := r.store.blobs.beginReading()
	entries, err := r.from.NewIter(&pebble.IterOptions{LowerBound: keyOf(r.slot, from), UpperBound: keyOf(r.slot, to)})
	if err != nil {
		reading.End()
		return nil, r.store.db.failRead(err)
	}
	return &pebbleCursor{reader: r, entries: entries, reading: reading}, nil
}

func (c *pebbleCursor) Seek(key []byte) error {
	return c.move(func() bool { return c.entries.SeekGE(keyOf(c.reader.slot, key)) })
}

func (c *pebbleCursor) SeekBefore(key []byte) error {
	return c.move(func() bool { return c.entries.SeekLT(keyOf(c.reader.slot, key)) })
}

func (c *pebbleCursor) Next() error { return c.move(c.entries.Next) }

func (c *pebbleCursor) Previous() error { return c.move(c.entries.Prev) }

func (c *pebbleCursor) move(step func() bool) (err error) {
	defer c.reader.store.db.recoverPanic(&err)
	if err := c.reader.store.Err(); err != nil {
		return err
	}
	if !step() {
		if err := c.entries.Error(); err != nil {
			return c.reader.store.db.failRead(err)
		}
	}
	return nil
}

func (c *pebbleCursor) Entry() (e Entry, ok bool, err error) {
	defer c.reader.store.db.recoverPanic(&err)
	if !c.entries.Valid() {
		return Entry{}, false, nil
	}
	e, err = c.reader.store.entryAt(c.entries, &c.buffer)
	return e, err == nil, err
}

func (c *pebbleCursor) Peek() (key []byte, size int, ok bool) {
	if !c.entries.Valid() {
		return nil, 0, false
	}
	value := c.entries.LazyValue()
	if size = value.Len(); size < largeValues.MinimumSize { // Pebble has read it with its key
		if p, isPointer := c.reader.store.blobs.pointerIn(c.entries.Key(), c.entries.Value()); isPointer {
			size += int(p.Size) - blob.PointerSize
		}
	}
	return c.entries.Key()[slotPrefixSize:], size, true
}

func (c *pebbleCursor) Close() error {
	c.reading.End()
	c.reading = nil
	return errors.Join(c.entries.Error(), c.entries.Close())
}

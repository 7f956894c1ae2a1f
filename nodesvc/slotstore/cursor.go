package slotstore

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// Cursor reads values that follow each other, which is much less work than to look up each. One goroutine at a time may use it.
type Cursor struct {
	reader  Reader
	entries *pebble.Iterator
}

// Cursor returns a Cursor for the keys from from up to, not including, to. It stands at no value.
func (r Reader) Cursor(from, to []byte) (_ *Cursor, err error) {
	defer r.store.recoverPanic(&err)
	if err := r.store.Err(); err != nil {
		return nil, err
	}
	entries, err := r.from.NewIter(&pebble.IterOptions{LowerBound: keyOf(r.slot, from), UpperBound: keyOf(r.slot, to)})
	if err != nil {
		return nil, r.store.failRead(err)
	}
	return &Cursor{reader: r, entries: entries}, nil
}

// Seek goes to the first value whose key is at least key.
func (c *Cursor) Seek(key []byte) error {
	return c.move(func() bool { return c.entries.SeekGE(keyOf(c.reader.slot, key)) })
}

// SeekBefore goes to the last value whose key is less than key.
func (c *Cursor) SeekBefore(key []byte) error {
	return c.move(func() bool { return c.entries.SeekLT(keyOf(c.reader.slot, key)) })
}

// Next goes to the next value.
func (c *Cursor) Next() error { return c.move(c.entries.Next) }

// Previous goes to the previous value.
func (c *Cursor) Previous() error { return c.move(c.entries.Prev) }

func (c *Cursor) move(step func() bool) (err error) {
	defer c.reader.store.recoverPanic(&err)
	if err := c.reader.store.Err(); err != nil {
		return err
	}
	if !step() {
		if err := c.entries.Error(); err != nil {
			return c.reader.store.failRead(err)
		}
	}
	return nil
}

// Entry returns the value at which the cursor stands; ok is false if there is none. It is valid until the cursor moves.
func (c *Cursor) Entry() (e Entry, ok bool, err error) {
	defer c.reader.store.recoverPanic(&err)
	if !c.entries.Valid() {
		return Entry{}, false, nil
	}
	value, err := c.entries.ValueAndErr()
	if err != nil {
		return Entry{}, false, c.reader.store.failRead(err)
	}
	return Entry{Key: c.entries.Key()[slotPrefixSize:], Value: value}, true, nil
}

// Peek is Entry without reading the value, of which it returns the size in bytes.
func (c *Cursor) Peek() (key []byte, size int, ok bool) {
	if !c.entries.Valid() {
		return nil, 0, false
	}
	value := c.entries.LazyValue()
	return c.entries.Key()[slotPrefixSize:], value.Len(), true
}

// Close releases the cursor.
func (c *Cursor) Close() error { return errors.Join(c.entries.Error(), c.entries.Close()) }

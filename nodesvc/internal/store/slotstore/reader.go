package slotstore

import (
	"bytes"
	"errors"
	"iter"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
)

// Reader reads the values of a slot.
type Reader interface {
	// Read calls use with a value, which is valid until use returns, and must not be changed. If there is none, it returns ErrAbsent.
	Read(key []byte, use func(value []byte) error) error
	// Get returns a value, or ErrAbsent. The caller may change it.
	Get(key []byte) (value []byte, err error)
	// Range yields the keys and values from from up to, not including, to. They are valid until the next one.
	Range(from, to []byte) iter.Seq2[Entry, error]
	// Cursor returns a Cursor for the keys from from up to, not including, to. It stands at no value.
	Cursor(from, to []byte) (Cursor, error)
	// Fail is Store.Fail, for a user that cannot decode what it has read.
	Fail(doing string, err error) error
}

type pebbleReader struct {
	store *pebbleStore
	slot  api.Slot
	from  pebble.Reader
}

func (s *pebbleStore) Slot(slot api.Slot) Reader {
	return pebbleReader{store: s, slot: slot, from: s.db.pebble}
}

func (r pebbleReader) Fail(doing string, err error) error { return r.store.Fail(doing, err) }

func (r pebbleReader) Read(key []byte, use func(value []byte) error) (err error) {
	defer r.store.db.recoverPanic(&err)
	if err := r.store.Err(); err != nil {
		return err
	}
	if key = keyOf(r.slot, key); r.from != r.store.db.pebble {
		return r.readStored(key, use)
	}
	shard := r.store.db.cache.shardOf(key)
	value, since, isCached := shard.get(key)
	if isCached {
		return use(value)
	}
	return r.readStored(key, func(value []byte) error {
		shard.add(key, value, since)
		return use(value)
	})
}

// readStored is Read with a key of the database, without the cache.
func (r pebbleReader) readStored(key []byte, use func(value []byte) error) error {
	defer r.store.blobs.beginReading().End()
	found, closer, err := r.from.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return ErrAbsent
	}
	if err != nil {
		return r.store.db.failRead(err)
	}
	if source, ok := closer.(*pebble.Iterator); ok && source.Error() != nil { // Get returns no error if it cannot read a large value
		return r.store.db.failRead(closer.Close())
	}
	if _, isPointer := r.store.blobs.pointerIn(key, found); isPointer {
		buffer := buffers.Get().(*[]byte)
		defer buffers.Put(buffer)
		if found, err = r.store.blobs.resolve(key, found, buffer); err != nil {
			return r.store.db.failRead(errors.Join(err, closer.Close()))
		}
	}
	return errors.Join(use(found), closer.Close())
}

func (r pebbleReader) Get(key []byte) (value []byte, err error) {
	err = r.Read(key, func(found []byte) error {
		value = bytes.Clone(found)
		return nil
	})
	return value, err
}

func (r pebbleReader) Range(from, to []byte) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		more := true
		err := r.scan(from, to, func(e Entry) bool {
			more = yield(e, nil)
			return more
		})
		if err != nil && more {
			yield(Entry{}, err)
		}
	}
}

// Entry is a key with its value.
type Entry struct{ Key, Value []byte }

func (r pebbleReader) scan(from, to []byte, each func(Entry) bool) (err error) {
	if err := r.store.Err(); err != nil {
		return err
	}
	defer r.store.blobs.beginReading().End()
	entries, err := r.from.NewIter(&pebble.IterOptions{LowerBound: keyOf(r.slot, from), UpperBound: keyOf(r.slot, to)})
	if err != nil {
		return r.store.db.failRead(err)
	}
	defer func() {
		if closeErr := errors.Join(entries.Error(), entries.Close()); closeErr != nil {
			err = r.store.db.failRead(closeErr)
		}
	}()
	var buffer []byte
	for ok := entries.First(); ok; ok = entries.Next() {
		if entry, err := r.store.entryAt(entries, &buffer); err != nil || !each(entry) {
			return err
		}
	}
	return nil
}

// entryAt returns the user's key and value at which an iterator stands. The value may be in the buffer.
func (s *pebbleStore) entryAt(entries *pebble.Iterator, buffer *[]byte) (Entry, error) {
	value, err := entries.ValueAndErr()
	if err == nil {
		value, err = s.blobs.resolve(entries.Key(), value, buffer)
	}
	if err != nil {
		return Entry{}, s.db.failRead(err)
	}
	return Entry{Key: entries.Key()[slotPrefixSize:], Value: value}, nil
}

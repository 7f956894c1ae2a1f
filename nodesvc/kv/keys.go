package kv

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"iter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// The time of a write is stored with its value. Small values come from the disk together with their names, and large ones do not.
const (
	smallValueMax = 16 << 10 // bytes
	largeReadMax  = 1 << 20  // bytes of large values that one call reads for their times
)

var _ nodesvc.Keyed = (*store)(nil)

// view returns the ring.
func (s *store) view() (*ring.View, error) {
	if s.fixedView != nil {
		return s.fixedView, nil
	}
	if node := s.node.Load(); node != nil && node.View() != nil {
		return node.View(), nil
	}
	return nil, api.NewProblem(api.CodeNoRing, "the node is starting")
}

// placeOf returns the place of a sharding key, without a name.
func (s *store) placeOf(slot api.Slot, key []byte) (entryPlace, error) {
	view, err := s.view()
	if err != nil {
		return entryPlace{}, err
	}
	return entryPlace{Slot: slot, Hash: view.Hash(key), Key: key}, nil
}

// Keys implements nodesvc.Keyed. A key has as many bytes as its values with their content types, and was written when its newest entry was.
func (s *store) Keys(slot api.Slot) iter.Seq2[nodesvc.KeyState, error] {
	return s.keysIn(slot, []byte{partEntries}, []byte{partEntries + 1})
}

// Key implements nodesvc.Keyed.
func (s *store) Key(slot api.Slot, key []byte) (nodesvc.KeyState, error) {
	at, err := s.placeOf(slot, key)
	if err != nil {
		return nodesvc.KeyState{}, err
	}
	from, to := rangeIn(partEntries, at)
	for state, err := range s.keysIn(slot, from, to) {
		return state, err
	}
	return nodesvc.KeyState{}, fs.ErrNotExist
}

func (s *store) keysIn(slot api.Slot, from, to []byte) iter.Seq2[nodesvc.KeyState, error] {
	return func(yield func(nodesvc.KeyState, error) bool) {
		cursor, err := s.Slot(slot).Cursor(from, to)
		if err != nil {
			yield(nodesvc.KeyState{}, err)
			return
		}
		defer cursor.Close()
		keys := keyReader{cursor: cursor, largeLeft: largeReadMax}
		for err = cursor.Seek(from); err == nil; {
			var state nodesvc.KeyState
			if state, err = keys.next(); err == nil && !yield(state, nil) {
				return
			}
		}
		if !errors.Is(err, slotstore.ErrAbsent) {
			yield(nodesvc.KeyState{}, err)
		}
	}
}

// keyReader adds up the entries of one key after another.
type keyReader struct {
	cursor    slotstore.Cursor
	largeLeft int // see largeReadMax
}

// next describes the key at which the cursor stands, and moves the cursor past it. After the last key it returns slotstore.ErrAbsent.
func (k *keyReader) next() (state nodesvc.KeyState, err error) {
	const keyAt = 1 + 8 + 2
	at, size, more := k.cursor.Peek()
	if !more {
		return state, slotstore.ErrAbsent
	}
	if len(at) < keyAt || len(at) < keyAt+int(binary.BigEndian.Uint16(at[keyAt-2:])) {
		return state, errEntry
	}
	prefix := bytes.Clone(at[:keyAt+int(binary.BigEndian.Uint16(at[keyAt-2:]))])
	state.Key = prefix[keyAt:]
	allRead := true
	for ; more && bytes.HasPrefix(at, prefix); at, size, more = k.cursor.Peek() {
		state.Bytes += int64(size - entryHeadSize)
		if size > smallValueMax && size > k.largeLeft {
			allRead = false
		} else if err := k.readTime(&state, size); err != nil {
			return state, err
		}
		if err := k.cursor.Next(); err != nil {
			return state, err
		}
	}
	if !allRead {
		state.Written = time.Time{}
	}
	return state, nil
}

// readTime reads the entry at which the cursor stands, for the time of its write.
func (k *keyReader) readTime(state *nodesvc.KeyState, size int) error {
	if size > smallValueMax {
		k.largeLeft -= size
	}
	stored, _, err := k.cursor.Entry()
	if err != nil {
		return err
	}
	entry, err := readEntry(stored.Value)
	if written, known := entry.Version.time(); known && written.After(state.Written) {
		state.Written = written
	}
	return err
}

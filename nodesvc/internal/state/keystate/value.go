package keystate

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"iter"

	"github.com/klauspost/compress/s2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// A value consists of parts: the one that was set, and those that were appended since. A part is in records and stores as
//
//	length uvarint, times 2; plus 1 if data is an S2 block | data
const (
	// partHeadMax is the size of the largest length.
	partHeadMax = 4
	// valueStoredMax is the size of the largest value in a store: one of parts with one byte each.
	valueStoredMax = 2*ValueSizeMax + partHeadMax

	// packSizeMin is how many bytes a part has at least that is compressed.
	packSizeMin = 512
	// packGain is the part of it that compression must save, 1/packGain.
	packGain = 8
)

var errValue = errors.New("malformed value")

// ValueRecord returns the record that sets the value of a key, of at most ValueSizeMax. A nil value deletes it.
func ValueRecord(key, value []byte) []byte {
	if value == nil {
		return appendRecordHead(make([]byte, 0, 4+len(key)), valueDeleted, key)
	}
	return partRecord(valueSet, key, value)
}

// AppendRecord returns the record that appends data to the value of a key. If there is none, data becomes the value. Together they
// have at most ValueSizeMax.
func AppendRecord(key, data []byte) []byte { return partRecord(valueAppended, key, data) }

func partRecord(kind recordKind, key, data []byte) []byte {
	return appendPart(appendRecordHead(make([]byte, 0, 4+len(key)+partHeadMax+len(data)), kind, key), data)
}

func appendPart(dst, data []byte) []byte {
	if len(data) >= packSizeMin {
		buffers := scratches.Get().(*scratch)
		defer scratches.Put(buffers)
		if packed := buffers.pack(data); len(packed) <= len(data)-len(data)/packGain {
			return append(binary.AppendUvarint(dst, uint64(len(packed))<<1|1), packed...)
		}
	}
	return append(binary.AppendUvarint(dst, uint64(len(data))<<1), data...)
}

// valuePart is a part of a value.
type valuePart struct {
	data     []byte
	isPacked bool
	size     int // of the data when it is unpacked
}

// parts yields the parts of a stored value. After one that is malformed, it yields an error and ends.
func parts(raw []byte) iter.Seq2[valuePart, error] {
	return func(yield func(valuePart, error) bool) {
		for len(raw) > 0 {
			head, headSize := binary.Uvarint(raw)
			if headSize <= 0 || head>>1 > uint64(len(raw)-headSize) {
				yield(valuePart{}, errValue)
				return
			}
			p := valuePart{data: raw[headSize:][:head>>1], isPacked: head&1 == 1, size: int(head >> 1)}
			raw = raw[headSize+len(p.data):]
			var err error
			if p.isPacked {
				p.size, err = s2.DecodedLen(p.data)
			}
			if err != nil || p.size > ValueSizeMax {
				yield(valuePart{}, errValue)
				return
			}
			if !yield(p, nil) {
				return
			}
		}
	}
}

// storedSize returns the size that a value has when it is unpacked. It does not look into what is compressed.
func storedSize(raw []byte) (size int, err error) {
	if len(raw) == 0 {
		return 0, errValue
	}
	for part, err := range parts(raw) {
		if err != nil {
			return 0, err
		}
		size += part.size
	}
	if size > ValueSizeMax {
		return 0, errValue
	}
	return size, nil
}

// isPart reports whether raw is one part.
func isPart(raw []byte) bool {
	count := 0
	for _, err := range parts(raw) {
		if count++; err != nil {
			return false
		}
	}
	return count == 1
}

// unpackValue returns a value that is stored as raw.
func unpackValue(raw []byte) ([]byte, error) {
	size, err := storedSize(raw)
	if err != nil {
		return nil, err
	}
	value := make([]byte, size)
	at := 0
	for part := range parts(raw) {
		if !part.isPacked {
			copy(value[at:], part.data)
		} else if _, err := s2.Decode(value[at:at+part.size], part.data); err != nil {
			return nil, err
		}
		at += part.size
	}
	return value, nil
}

// Value returns the value of a key. If there is none, the error is fs.ErrNotExist.
func (s *Store) Value(slot api.Slot, key []byte) ([]byte, error) { return valueIn(s.Slot(slot), key) }

func valueIn(slot slotstore.Reader, key []byte) (value []byte, err error) {
	err = slot.Read(valueKey(key), func(raw []byte) (err error) {
		value, err = unpackValue(raw)
		return err
	})
	if errors.Is(err, slotstore.ErrAbsent) {
		return nil, fs.ErrNotExist
	}
	return value, err
}

// EachValue calls do for the keys of a slot that have values, until it returns an error. do must not keep the key.
func (s *Store) EachValue(slot api.Slot, do func(key, value []byte) error) error {
	for entry, err := range s.Slot(slot).Range([]byte{partValues}, []byte{partValues + 1}) {
		if err == nil && isOfKey(entry.Key[1:]) {
			var value []byte
			if value, err = unpackValue(entry.Value); err == nil {
				err = do(entry.Key[1:], value)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// EachValueIn is Store.EachValue for the snapshot of a slot. It stops reading before the pages.
func EachValueIn(snapshot io.Reader, do func(key, value []byte) error) error {
	var failure error
	err := format.Scan(snapshot, func(key, raw []byte) bool {
		if key[0] != partValues || !isOfKey(key[1:]) {
			return key[0] <= partValues
		}
		value, err := unpackValue(raw)
		if err == nil {
			err = do(key[1:], value)
		}
		failure = err
		return err == nil
	})
	return errors.Join(err, failure)
}

// isOfKey reports whether a value belongs to the state of a key, rather than describing one.
func isOfKey(key []byte) bool { return reservedPrefix(key) == "" && !annexkey.Usage.Has(key) }

// ValueChange is the change of a value by a record. It is valid until the observer returns.
type ValueChange struct {
	Slot     api.Slot
	Key      []byte
	Appended bool // Data was appended to the value

	part []byte // nil: the value was deleted
}

// Data returns the new value, or what was appended to it. A deleted value is nil.
func (c ValueChange) Data() ([]byte, error) {
	if c.part == nil {
		return nil, nil
	}
	return unpackValue(c.part)
}

// OnValue adds a function that is called after a record has changed a value. The slot's next record waits until it returns, so it can
// read the value as this record has left it. After RestoreAt and Drop only the functions of OnApply are called.
func (s *Store) OnValue(changed func(ValueChange)) {
	s.hooks.mu.Lock()
	defer s.hooks.mu.Unlock()
	s.hooks.valueObservers = append(s.hooks.valueObservers, changed)
}

func (s *Store) applyValue(slot api.Slot, seq ownership.Seq, r record) error {
	if err := s.updateValue(slot, seq, r); err != nil {
		return err
	}
	s.hooks.valueChanged(ValueChange{slot, r.key, r.kind == valueAppended, r.value})
	return nil
}

func (s *Store) updateValue(slot api.Slot, seq ownership.Seq, r record) error {
	if r.kind == valueDeleted {
		defer s.Reclaim()
	}
	return s.Update(slot, seq, func(batch slotstore.Batch) error {
		switch r.kind {
		case valueDeleted:
			batch.Delete(valueKey(r.key))
		case valueAppended:
			batch.Append(valueKey(r.key), r.value)
		default:
			batch.Set(valueKey(r.key), r.value)
		}
		return nil
	})
}

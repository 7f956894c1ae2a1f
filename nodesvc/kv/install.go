package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// A key record is a part of a copy, or the deletion of a key. Numbers are big-endian.
//
//	form u8 | flags u8 | hash u64 | length u16 | key | for each entry: length u16 | name | length u32 | the entry as it is stored
const keyRecordForm byte = 0x02

// Flags of key records. They are in logs: never change them.
const (
	flagFirst   byte = 1 << iota // discards what is staged for the key
	flagLast                     // replaces the key's entries by those that are staged and its own. Without it, its own are staged
	flagResults                  // deletes the key's results of writes
)

const (
	// partSize is how many bytes a key record has at most, unless it has one larger entry.
	partSize = 1 << 20
	// copySizeMax limits the records of a copy, in bytes. Each replica has all entries in memory while it applies the last record.
	// Limit (keys): the size of a key that can be copied in the key-value store.
	copySizeMax = 512 << 20
)

func newKeyRecord(flags byte, at entryPlace) []byte {
	return append([]byte{keyRecordForm}, keyIn(flags, at, nil)...)
}

// Install implements nodesvc.Keyed. Copies get new versions. A replaced key keeps the results of its writes, so that none is carried
// out twice.
func (s *store) Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		at, err := s.placeOf(slot, key)
		if err != nil || image == nil {
			yield(newKeyRecord(flagFirst|flagLast|flagResults, at), err)
			return
		}
		isStaged, more := false, true
		last, err := s.splitImage(at, newImageReader(image), func(part []byte) bool {
			isStaged, more = true, yield(part, nil)
			return more
		})
		if err != nil && isStaged && more {
			more = yield(newKeyRecord(flagFirst, at), nil)
		}
		if more {
			yield(last, err)
		}
	}
}

// splitImage passes the records of a copy to stage until that returns false, except for the last one, which it returns.
func (s *store) splitImage(at entryPlace, image *imageReader, stage func([]byte) bool) ([]byte, error) {
	part := newKeyRecord(flagFirst, at)
	emptySize, total, hasOwnName := len(part), 0, false
	for {
		name, entry, err := image.next()
		switch {
		case err == io.EOF:
			part[1] |= flagLast
			return part, nil
		case err != nil:
			return nil, err
		case len(name) == 0:
			name, hasOwnName = at.Key, true
		case hasOwnName && bytes.Equal(name, at.Key):
			return nil, api.NewProblem(api.CodeInvalid, "the source has entries that are named after both keys, and their copies would have the same name")
		}
		entry.Version = s.versions.next()
		head := entryHead(entry)
		size := 2 + len(name) + 4 + len(head) + len(entry.Value)
		if total += size + len(at.Key); total > copySizeMax {
			return nil, api.NewProblem(api.CodeTooLarge, "the key-value store copies keys of at most %d MiB", copySizeMax>>20)
		}
		if len(part) > emptySize && len(part)+size > partSize {
			if !stage(part) {
				return nil, nil
			}
			part = newKeyRecord(0, at)
		}
		part = append(binary.BigEndian.AppendUint16(part, uint16(len(name))), name...)
		part = binary.BigEndian.AppendUint32(part, uint32(len(head)+len(entry.Value)))
		part = append(append(part, head...), entry.Value...)
	}
}

// keyRecord is a decoded key record.
type keyRecord struct {
	flags   byte
	at      entryPlace
	entries []slotstore.Entry // by name
}

func readKeyRecord(slot api.Slot, raw []byte) (keyRecord, error) {
	in := decoder{rest: raw[1:]}
	r := keyRecord{flags: in.byte(), at: entryPlace{Slot: slot, Hash: in.number()}}
	r.at.Key = in.bytes(in.length())
	for len(in.rest) > 0 && !in.short {
		name := in.bytes(in.length())
		stored := in.bytes(int(min(binary.BigEndian.Uint32(in.bytes(4)), uint32(len(in.rest)+1))))
		if _, err := readEntry(stored); err != nil || len(name) == 0 || len(name) > nameLengthMax {
			return r, errRecord
		}
		r.entries = append(r.entries, slotstore.Entry{Key: name, Value: stored})
	}
	if in.short || r.flags&^(flagFirst|flagLast|flagResults) != 0 || len(r.at.Key) == 0 || len(r.at.Key) > keyLengthMax {
		return r, errRecord
	}
	return r, nil
}

func (s *store) applyKeyRecord(slot api.Slot, seq ownership.Seq, raw []byte) error {
	r, err := readKeyRecord(slot, raw)
	if err != nil {
		return s.Fail(fmt.Sprintf("apply record %d of slot %d", seq, slot), err)
	}
	defer s.Reclaim()
	return s.Update(slot, seq, func(batch slotstore.Batch) error {
		part := partStaged
		if r.flags&(flagFirst|flagLast) != 0 {
			batch.DeleteRange(rangeIn(partStaged, r.at))
		}
		if r.flags&flagLast != 0 {
			part = partEntries
			batch.DeleteRange(rangeIn(partEntries, r.at))
		}
		for _, entry := range r.entries {
			batch.Set(keyIn(part, r.at, entry.Key), entry.Value)
		}
		switch {
		case r.flags&flagResults != 0:
			return s.deleteResults(batch, r.at)
		case r.flags == flagLast:
			return s.unstage(batch, r.at)
		default:
			return nil
		}
	})
}

// unstage makes entries of what is staged for a key.
func (s *store) unstage(batch slotstore.Batch, at entryPlace) error {
	for staged, err := range s.Slot(at.Slot).Range(rangeIn(partStaged, at)) {
		if err != nil {
			return err
		}
		batch.Set(append([]byte{partEntries}, staged.Key[1:]...), staged.Value)
	}
	return nil
}

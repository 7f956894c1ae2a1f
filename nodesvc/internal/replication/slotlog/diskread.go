package slotlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// load reads the meta, the first and the last record of each slot.
func (d *disk) load() (found map[api.Slot]LoadedSlot, counted map[api.Slot]counts, err error) {
	defer func() { err = sticky.OpenError(err) }()
	defer d.recoverPanic(&err)
	found, counted = map[api.Slot]LoadedSlot{}, map[api.Slot]counts{}
	if err := d.loadMeta(found); err != nil {
		return nil, nil, fmt.Errorf("cannot read log: %w", err)
	}
	if err := d.loadEnds(found, counted); err != nil {
		return nil, nil, fmt.Errorf("cannot read log: %w", err)
	}
	if err := d.loadCommits(found); err != nil {
		return nil, nil, fmt.Errorf("cannot read log: %w", err)
	}
	return found, counted, nil
}

// loadCommits completes the meta of the slots that were found.
func (d *disk) loadCommits(found map[api.Slot]LoadedSlot) error {
	return d.iterate([]byte{ownKeys, 'c'}, []byte{ownKeys, 'c' + 1}, func(records *pebble.Iterator) error {
		for valid := records.First(); valid; valid = records.Next() {
			key, value := records.Key(), records.Value()
			if len(key) != commitKeySize || len(value) != commitSize {
				return fmt.Errorf("entry %x: %w", key, errMalformed)
			}
			slot := api.Slot(binary.BigEndian.Uint16(key[2:]))
			if loaded, ok := found[slot]; ok && loaded.AdoptedEpoch == api.Epoch(binary.BigEndian.Uint64(value)) {
				loaded.Commit = min(loaded.Last, ownership.Seq(binary.BigEndian.Uint64(value[8:])))
				found[slot] = loaded
			}
		}
		return nil
	})
}

func (d *disk) loadMeta(found map[api.Slot]LoadedSlot) error {
	return d.iterate([]byte{metaKeys}, []byte{endOfKeys}, func(records *pebble.Iterator) error {
		for valid := records.First(); valid; valid = records.Next() {
			meta, err := readMeta(records.Value())
			if key := records.Key(); err != nil || len(key) != metaKeySize {
				return fmt.Errorf("entry %x: %w", key, errMalformed)
			}
			slot := api.Slot(binary.BigEndian.Uint16(records.Key()[1:]))
			found[slot] = LoadedSlot{Meta: meta, First: meta.Base + 1, Last: meta.Base, Tip: meta.Digest}
		}
		return nil
	})
}

// loadEnds reads the first and the last record of each slot, and skips those between them.
func (d *disk) loadEnds(found map[api.Slot]LoadedSlot, counted map[api.Slot]counts) error {
	return d.iterate([]byte{recordKeys}, []byte{metaKeys}, func(records *pebble.Iterator) error {
		for valid := records.First(); valid; valid = records.Next() {
			if isPieceKey(records.Key()) {
				continue
			}
			slot, first, err := readAt(records)
			if err != nil {
				return err
			}
			firstSize := uint64(first.size())
			if !seekLast(records, slot) {
				return fmt.Errorf("last record of slot %d: %w", slot, errMalformed)
			}
			_, last, err := readAt(records)
			if err != nil {
				return err
			}
			loaded := found[slot]
			loaded.First, loaded.Last, loaded.Tip = first.Seq, last.Seq, last.Digest
			found[slot] = loaded
			// A truncation estimates how many bytes it removes, so the count at a later record may be lower.
			counted[slot] = counts{before: first.total - min(first.total, firstSize), total: max(first.total, last.total)}
		}
		return nil
	})
}

// seekLast moves an iterator to the last record of a slot.
func seekLast(records *pebble.Iterator, slot api.Slot) (found bool) {
	for found = records.SeekLT(recordKey(slot, math.MaxUint64)); found && isPieceKey(records.Key()); {
		found = records.Prev()
	}
	return found
}

// readAt returns the record at an iterator's position. Its bytes are valid until the iterator moves.
func readAt(records *pebble.Iterator) (slot api.Slot, r storedRecord, err error) {
	slot, seq, errKey := readRecordKey(records.Key())
	value, errValue := records.ValueAndErr()
	if err := errors.Join(errKey, errValue); err != nil {
		return 0, r, fmt.Errorf("entry %x: %w", records.Key(), err)
	}
	if r, err = readRecord(seq, value); err != nil {
		return 0, r, fmt.Errorf("entry %x: %w", records.Key(), err)
	}
	return slot, r, nil
}

func (d *disk) read(slot api.Slot, from, last ownership.Seq, sizeMax int) (entries []Entry, err error) {
	defer d.recoverPanic(&err)
	defer d.blobs.BeginReading().End()
	size := 0
	err = d.iterate(recordKey(slot, from), recordKey(slot, last+1), func(records *pebble.Iterator) error {
		for valid := records.First(); valid; valid = records.Next() {
			if isPieceKey(records.Key()) {
				continue
			}
			_, stored, err := readAt(records)
			if err != nil {
				return err
			}
			next := from + ownership.Seq(len(entries))
			if size += stored.size(); stored.Seq != next || len(entries) > 0 && size > sizeMax {
				return nil
			}
			if stored.Record, err = d.wholeRecord(records, stored); err != nil {
				return err
			}
			entries = append(entries, stored.Entry)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read log of slot %d: %w", slot, err)
	}
	return entries, nil
}

// wholeRecord returns all bytes of a record at an iterator's position, and moves that to the record's last piece.
func (d *disk) wholeRecord(records *pebble.Iterator, stored storedRecord) ([]byte, error) {
	if stored.pointer.Size > 0 {
		return d.blobs.Read(nil, stored.pointer)
	}
	if stored.inPieces == 0 {
		return bytes.Clone(stored.Record), nil
	}
	rest := bytes.Clone(stored.Record)
	whole := make([]byte, 0, stored.size())
	for len(whole) < stored.inPieces {
		if !records.Next() || !isPieceKey(records.Key()) {
			return nil, fmt.Errorf("record %d lacks a piece: %w", stored.Seq, errMalformed)
		}
		value, err := records.ValueAndErr()
		if err != nil {
			return nil, err
		}
		whole = append(whole, value...)
	}
	if len(whole) != stored.inPieces {
		return nil, fmt.Errorf("record %d has a wrong piece: %w", stored.Seq, errMalformed)
	}
	return append(whole, rest...), nil
}

func (d *disk) iterate(from, to []byte, visit func(*pebble.Iterator) error) error {
	records, err := d.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	err = visit(records)
	if err = errors.Join(err, records.Error(), records.Close()); IsDamaged(err) {
		d.Set(err)
	}
	return err
}

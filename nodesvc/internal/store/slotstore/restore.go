package slotstore

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// restoreBatchDefault is how many bytes of values are written to the store at once, plus at most one value.
const restoreBatchDefault = 1 << 20

// ErrSnapshot says that data is not a whole snapshot of the store's format.
var ErrSnapshot = errors.New("malformed or incomplete state of a slot")

func (s *pebbleStore) Restore(slot api.Slot, r io.Reader) error { return s.RestoreAt(slot, 0, r) }

func (s *pebbleStore) RestoreAt(slot api.Slot, seq ownership.Seq, r io.Reader) (err error) {
	defer s.db.recoverPanic(&err)
	err = s.writeSlot(slot, pebble.NoSync, func(b *pebbleBatch) error {
		restoring := s.format.emptyHeader()
		restoring.restoring = true
		return errors.Join(b.deleteAll(), b.batch.Set(headerKey(slot), restoring.append(nil), nil))
	})
	if err != nil {
		return err
	}
	h, err := s.importState(slot, bufio.NewReaderSize(r, 64<<10))
	if err != nil {
		return errors.Join(fmt.Errorf("cannot restore slot %d: %w", slot, err), s.Drop(slot))
	}
	h.applied = seq
	return s.db.write(s.db.durably, func(batch *pebble.Batch) error { return batch.Set(headerKey(slot), h.append(nil), nil) })
}

func (s *pebbleStore) Check(_ api.Slot, r io.Reader) error { return s.format.Check(r) }

// Check returns an error unless r reads a whole snapshot of the format.
func (f Format) Check(r io.Reader) error {
	records, _, err := f.readState(bufio.NewReaderSize(r, 64<<10))
	for err == nil {
		var key []byte
		if key, _, err = records.next(); err == nil && key == nil {
			return nil
		}
	}
	return err
}

// Scan calls do for the values of a snapshot in their order, until it returns false.
func (f Format) Scan(r io.Reader, do func(key, value []byte) bool) error {
	records, _, err := f.readState(bufio.NewReaderSize(r, 64<<10))
	if err != nil {
		return err
	}
	for {
		key, value, err := records.next()
		if err != nil || key == nil || !do(key, value) {
			return err
		}
	}
}

// importState writes the records of a state to the store, in batches.
func (s *pebbleStore) importState(slot api.Slot, in *bufio.Reader) (slotHeader, error) {
	records, h, err := s.format.readState(in)
	if err != nil {
		return slotHeader{}, err
	}
	batch := s.db.pebble.NewBatch()
	for {
		key, value, err := records.next()
		if err != nil {
			return slotHeader{}, errors.Join(err, batch.Close())
		}
		if key == nil {
			return h, s.commitSlot(&pebbleBatch{slot: slot, batch: batch}, pebble.NoSync)
		}
		if err := batch.Set(keyOf(slot, key), value, nil); err != nil {
			return slotHeader{}, s.db.commit(batch, pebble.NoSync, err)
		} else if batch.Len() < s.restoreBatch {
			continue
		}
		if err := s.commitSlot(&pebbleBatch{slot: slot, batch: batch}, pebble.NoSync); err != nil {
			return slotHeader{}, err
		}
		batch = s.db.pebble.NewBatch()
	}
}

// stateReader reads the values of a state that Snapshot wrote.
type stateReader struct {
	in     *bufio.Reader
	format Format
	last   []byte // key of the last value
	count  uint64
}

func (f Format) readState(in *bufio.Reader) (*stateReader, slotHeader, error) {
	_, header, err := f.ReadFront(in)
	if err != nil {
		return nil, slotHeader{}, err
	}
	h := f.emptyHeader()
	h.user = header
	return &stateReader{in: in, format: f, last: []byte{partHeader}}, h, nil
}

// ReadFront reads what precedes the values of a snapshot. It ends with the user's part of the header, which the caller may change.
func (f Format) ReadFront(in io.Reader) (front, header []byte, err error) {
	front = make([]byte, len(f.Snapshot)+f.HeaderSize)
	if _, err := io.ReadFull(in, front); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	magic, header := front[:len(f.Snapshot)], front[len(f.Snapshot):]
	if string(magic) != f.Snapshot || !f.Valid(nil, header) {
		return nil, nil, ErrSnapshot
	}
	return front, header, nil
}

// EmptySnapshot returns the snapshot of a slot without values that has this header.
func (f Format) EmptySnapshot(header []byte) []byte {
	return append(append([]byte(f.Snapshot), header...), make([]byte, snapshotEndSize)...)
}

// next returns the next value. The key is nil after the last one.
func (s *stateReader) next() (key, value []byte, err error) {
	if key, err = s.readField(s.format.KeyMax); err != nil {
		return nil, nil, err
	}
	if len(key) == 0 {
		return nil, nil, s.end()
	}
	if value, err = s.readField(s.format.ValueMax); err != nil {
		return nil, nil, err
	}
	if key[0] == partHeader || key[0] == partEnd || bytes.Compare(key, s.last) <= 0 || !s.format.Valid(key, value) {
		return nil, nil, ErrSnapshot
	}
	s.last = key
	s.count++
	return key, value, nil
}

func (s *stateReader) end() error {
	var count [8]byte
	if _, err := io.ReadFull(s.in, count[:]); err != nil || binary.BigEndian.Uint64(count[:]) != s.count {
		return errors.Join(ErrSnapshot, err)
	}
	if _, err := s.in.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.Join(ErrSnapshot, err)
	}
	return nil
}

// readField reads a length, which must not be above limit, and as many bytes.
func (s *stateReader) readField(limit int) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(s.in, length[:]); err != nil || binary.BigEndian.Uint32(length[:]) > uint32(limit) {
		return nil, errors.Join(ErrSnapshot, err)
	}
	data := make([]byte, binary.BigEndian.Uint32(length[:]))
	if _, err := io.ReadFull(s.in, data); err != nil {
		return nil, errors.Join(ErrSnapshot, err)
	}
	return data, nil
}

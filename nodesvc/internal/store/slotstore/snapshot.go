package slotstore

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// The state of a slot as nodes send it to each other: the values in the order of their keys. Numbers are big-endian.
//
//	Format.Snapshot | the user's part of the header |
//	for each value: length u32 | key | length u32 | value |
//	0 u32 | number of values u64

const snapshotEndSize = 4 + 8

// View is the state of a slot at one moment. It implements replication.View.
type View interface {
	Reader
	// WriteTo writes the state. Further calls write the same bytes.
	WriteTo(w io.Writer) (written int64, err error)
	// Close releases the view.
	Close() error
}

type pebbleView struct {
	pebbleReader
	state   *pebble.Snapshot
	reading *blob.Reading
}

func (s *pebbleStore) View(slot api.Slot) (replication.View, error) {
	return s.OpenView(slot)
}

func (s *pebbleStore) OpenView(slot api.Slot) (_ View, err error) {
	defer s.db.recoverPanic(&err)
	if err := s.Err(); err != nil {
		return nil, err
	}
	reading := s.blobs.beginReading()
	state := s.db.pebble.NewSnapshot()
	return &pebbleView{store: s, slot: slot, from: state, state: state, reading: reading}, nil
}

func (s *pebbleStore) Snapshot(slot api.Slot, w io.Writer) error {
	now, err := s.View(slot)
	if err != nil {
		return err
	}
	_, err = now.WriteTo(w)
	return errors.Join(err, now.Close())
}

func (v *pebbleView) Close() error {
	v.reading.End()
	v.reading = nil
	return v.state.Close()
}

func (v *pebbleView) WriteTo(w io.Writer) (written int64, err error) {
	defer v.store.db.recoverPanic(&err)
	from, to := slotRange(v.slot)
	records, err := v.state.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return 0, v.store.db.failRead(err)
	}
	counter := &countingWriter{w: w}
	out := bufio.NewWriterSize(counter, 64<<10)
	err = v.write(out, records)
	if readErr := errors.Join(records.Error(), records.Close()); readErr != nil {
		return counter.size, v.store.db.failRead(readErr)
	}
	if err == nil {
		err = out.Flush()
	}
	return counter.size, err
}

func (v *pebbleView) write(out *bufio.Writer, records *pebble.Iterator) error {
	header := make([]byte, v.store.format.HeaderSize)
	more := records.First()
	if more && bytes.Equal(records.Key(), headerKey(v.slot)) {
		h, err := v.store.format.readHeader(records.Value())
		if err != nil {
			return v.store.db.failRead(err)
		}
		header = bytes.Clone(h.user)
		more = records.Next()
	}
	_, _ = out.WriteString(v.store.format.Snapshot) // Flush returns the error
	_, _ = out.Write(header)
	count, buffer := uint64(0), []byte(nil)
	for ; more; more = records.Next() {
		if isBlobEntry(records.Key()) {
			continue
		}
		entry, err := v.store.entryAt(records, &buffer)
		if err != nil {
			return err
		}
		_, _ = out.Write(binary.BigEndian.AppendUint32(nil, uint32(len(entry.Key))))
		_, _ = out.Write(entry.Key)
		_, _ = out.Write(binary.BigEndian.AppendUint32(nil, uint32(len(entry.Value))))
		if _, err := out.Write(entry.Value); err != nil {
			return err
		}
		count++
	}
	if err := records.Error(); err != nil { // without its end, no reader accepts the snapshot
		return v.store.db.failRead(err)
	}
	_, err := out.Write(binary.BigEndian.AppendUint64([]byte{0, 0, 0, 0}, count))
	return err
}

// countingWriter counts the bytes that it writes to w.
type countingWriter struct {
	w    io.Writer
	size int64
}

func (c *countingWriter) Write(data []byte) (int, error) {
	n, err := c.w.Write(data)
	c.size += int64(n)
	return n, err
}

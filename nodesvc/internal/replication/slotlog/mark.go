package slotlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// MarkFirst is the mark of a store that has not counted any write.
const MarkFirst = 1

var markKey = append([]byte{ownKeys}, "mark"...)

// Mark is a number in a store on disk that grows with every batch of records, and is written in the same batch. So an older copy of
// the store has a lower one. Its methods are safe for concurrent use.
type Mark struct {
	disk    markDisk
	durable atomic.Uint64

	mu       sync.Mutex // held while a batch is committed
	advanced func()     // nil: the mark stays as it was loaded
	missed   bool       // records were written while it did
}

// markDisk is the disk of a Mark. It is an interface so that importers cannot reach a type of Pebble, see package slotstore.
type markDisk interface {
	Err() error
	recoverPanic(err *error)
	writeMark(mark uint64)
}

// MarkOf returns the mark of a store that OpenDisk has returned, and nil for any other.
func MarkOf(store Store) *Mark {
	if onDisk, ok := store.(interface{ ownMark() *Mark }); ok {
		return onDisk.ownMark()
	}
	return nil
}

func (d *diskStore) ownMark() *Mark { return d.mark }

func loadMark(d *disk) (*Mark, error) {
	m := &Mark{disk: d}
	m.durable.Store(MarkFirst)
	value, closer, err := d.db.Get(markKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return m, nil
	}
	if err != nil {
		return nil, err
	}
	defer closer.Close()
	if len(value) != 8 {
		return nil, fmt.Errorf("the mark: %w", errMalformed)
	}
	m.durable.Store(binary.BigEndian.Uint64(value))
	return m, nil
}

// Value returns the mark that is on disk. It is 0 if m is nil.
func (m *Mark) Value() uint64 {
	if m == nil {
		return 0
	}
	return m.durable.Load()
}

// Continue lets the mark grow, from above the highest one that any copy of the store has reported. Before the first call it stays as
// it was loaded: an older copy must not reach the mark of the original before the two were compared. advanced is called whenever
// the mark may have grown, and must not block. An error also fails the store.
func (m *Mark) Continue(reported uint64, advanced func()) (err error) {
	defer m.disk.recoverPanic(&err)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advanced = advanced
	if reported <= m.Value() && !m.missed && m.Value() > MarkFirst { // so that MarkFirst is lower than what the store has reported
		return nil
	}
	next := max(reported, m.Value()) + 1
	m.disk.writeMark(next)
	m.missed = false
	return m.written(next)
}

// writeMark writes a mark durably, or fails the store.
func (d *disk) writeMark(mark uint64) {
	if err := d.db.Set(markKey, binary.BigEndian.AppendUint64(nil, mark), pebble.Sync); err != nil {
		d.Set(fmt.Errorf("cannot write log: %w", err))
	}
}

// written makes a mark the one on disk, unless the store has failed: Pebble reports a failed write only to its logger.
func (m *Mark) written(mark uint64) error {
	err := m.disk.Err()
	if err == nil {
		m.durable.Store(mark)
	}
	return err
}

// commitMarked commits the batch of some writes, with the next mark if they add records or a copy of a state.
func (d *disk) commitMarked(batch *pebble.Batch, writes []*write, sync *pebble.WriteOptions) error {
	m := d.mark
	m.mu.Lock()
	defer m.mu.Unlock()
	adds := slices.ContainsFunc(writes, func(w *write) bool { return len(w.entries) > 0 || w.restores })
	if !adds || m.advanced == nil {
		m.missed = m.missed || adds
		return batch.Commit(sync)
	}
	next := m.Value() + 1
	if err := batch.Set(markKey, binary.BigEndian.AppendUint64(nil, next), nil); err != nil {
		return err
	}
	if err := batch.Commit(sync); err != nil {
		return err
	}
	defer m.advanced()
	return m.written(next)
}

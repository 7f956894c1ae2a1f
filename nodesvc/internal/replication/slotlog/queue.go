package slotlog

import (
	"fmt"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// Limits of the queue. All queued writes become one batch. Pebble would make a table of a batch that is larger than half a
// memtable.
const (
	queueSizeMax = 6 << 20 // bytes, unless a single write is larger
	writeSize    = 64      // bytes that a write or an entry counts for in addition to its record
)

// trimSize is how many bytes of trimmed records a store on disk removes at once. Each removal leaves a tombstone, which slows
// down reads until Pebble has compacted it.
const trimSize = 16 << 10

// backend does writes. Calls do not overlap, except for those of read.
type backend interface {
	// load returns all slots, and how many bytes of records were counted for each.
	load() (map[api.Slot]LoadedSlot, map[api.Slot]counts, error)
	// commit does all writes in order, or none. When it returns they are durable, unless all of them are lazy.
	commit([]*write) error
	// read returns entries from from to last: at least one if there is any, and at most about sizeMax bytes.
	read(slot api.Slot, from, last ownership.Seq, sizeMax int) ([]Entry, error)
	close() error
}

// counts are bytes of a slot's records since its last reset: those before the first record in the log, and all.
type counts struct{ before, total uint64 }

// write is the change that one call makes. It removes the records from from up to, not including, to. Then it appends entries,
// then it sets meta.
type write struct {
	slot     api.Slot
	from, to ownership.Seq
	trimmed  uint64 // about how many bytes these records have, if a trim removes them
	entries  []Entry
	before   uint64 // bytes of the slot's records before entries
	meta     *Meta
	lazy     bool // need not be durable
	restores bool // the store has got a copy of the slot's state
	done     func(error)

	hasBlobs bool           // its large records go into files
	pointers []blob.Pointer // to these, by entry; nil: they are not written yet. The queue's lock guards it until then
}

// size is how many bytes the write has, without those that were written as files.
func (w *write) size() int {
	size := writeSize
	for i := range w.entries {
		if size += writeSize; !w.hasBlobs || !isBlob(w.entries[i]) {
			size += len(w.entries[i].Record)
		}
	}
	return size
}

// writeQueue is the part that both stores share. It knows where each log begins and ends, and queues writes. One goroutine
// passes all that are queued to the backend at once.
type writeQueue struct {
	*sticky.Error
	backend  backend
	blobs    *recordBlobs  // may be nil
	trimSize uint64        // bytes of trimmed records that are removed at once
	ended    chan struct{} // closed when writeLoop has ended

	mu       sync.Mutex
	space    sync.Cond // the queue was emptied, or closed
	filled   sync.Cond // a write was queued, or the queue closed
	advanced sync.Cond // writes were done
	slots    map[api.Slot]*logIndex
	queue    []*write
	size     int // of queue, in bytes
	closed   bool

	large largeWrites // only writeLoop uses it
}

func newWriteQueue(backend backend, blobs *recordBlobs, trimSize uint64, failed *sticky.Error) *writeQueue {
	q := &writeQueue{
		Error: failed, backend: backend, blobs: blobs, trimSize: trimSize, ended: make(chan struct{}), slots: map[api.Slot]*logIndex{},
		large: largeWrites{bySlot: map[api.Slot]*largeWrite{}},
	}
	q.space.L, q.filled.L, q.advanced.L = &q.mu, &q.mu, &q.mu
	go q.writeLoop()
	return q
}

func (q *writeQueue) Load() (map[api.Slot]LoadedSlot, error) {
	found, counted, err := q.backend.load()
	if err != nil {
		return nil, err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for slot, loaded := range found {
		q.slots[slot] = loadedLogIndex(loaded, counted[slot])
	}
	return found, nil
}

func (q *writeQueue) Append(slot api.Slot, entries []Entry, meta *Meta, done func(error)) {
	q.enqueue(&write{slot: slot, entries: entries, meta: meta, done: done}, func(index *logIndex, w *write) error {
		w.before = index.total()
		for i := range entries {
			if entries[i].Seq != index.last+1 {
				return fmt.Errorf("cannot append record %d of slot %d after record %d: %w", entries[i].Seq, slot, index.last, ErrOutOfOrder)
			}
			index.append(len(entries[i].Record))
		}
		return nil
	})
}

func (q *writeQueue) SetMeta(slot api.Slot, meta Meta, done func(error)) {
	q.Append(slot, nil, &meta, done)
}

func (q *writeQueue) Truncate(slot api.Slot, last ownership.Seq, meta Meta, done func(error)) {
	q.enqueue(&write{slot: slot, meta: &meta, done: done}, func(index *logIndex, w *write) error {
		if last >= index.last {
			return nil
		}
		if last < index.first && last != index.base {
			return fmt.Errorf("cannot truncate slot %d to record %d: its log begins at %d: %w", slot, last, index.first, ErrOutOfOrder)
		}
		w.from, w.to = max(last, index.removed.seq)+1, index.last+1
		index.truncate(last)
		return nil
	})
}

func (q *writeQueue) Reset(slot api.Slot, meta Meta, done func(error)) {
	q.enqueue(&write{slot: slot, meta: &meta, restores: meta.HasState, done: done}, func(index *logIndex, w *write) error {
		w.from, w.to = index.removed.seq+1, index.last+1
		index.reset(meta.Base)
		return nil
	})
}

func (q *writeQueue) Trim(slot api.Slot, upTo ownership.Seq) {
	q.enqueue(&write{slot: slot, lazy: true}, func(index *logIndex, w *write) error {
		upTo = min(upTo, index.last)
		if upTo <= index.first {
			return nil
		}
		size := index.trim(upTo)
		if size >= q.trimSize {
			w.trimmed = size
			w.from, w.to = index.removed.seq+1, upTo
			index.setRemoved()
		}
		return nil
	})
}

func (q *writeQueue) Read(slot api.Slot, from ownership.Seq, sizeMax int) ([]Entry, error) {
	for {
		last, err := q.awaitWritten(slot, from)
		if err != nil || from > last {
			return nil, err
		}
		entries, err := q.backend.read(slot, from, last, sizeMax)
		if err != nil {
			q.Set(err)
			return nil, err
		}
		if len(entries) > 0 {
			return entries, nil
		}
		if q.hasRecord(slot, from) {
			err := fmt.Errorf("cannot read record %d of slot %d: it is missing", from, slot)
			q.Set(err)
			return nil, err
		}
	}
}

// awaitWritten waits until all writes that are queued for the slot are done, and returns the last record of its log.
func (q *writeQueue) awaitWritten(slot api.Slot, from ownership.Seq) (last ownership.Seq, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	index := q.slots[slot]
	if index == nil {
		return 0, nil
	}
	for lastWrite := index.queued; index.written < lastWrite; {
		q.advanced.Wait()
	}
	if err := q.Err(); err != nil {
		return 0, err
	}
	if from < index.first {
		return 0, fmt.Errorf("cannot read record %d of slot %d: %w, at %d", from, slot, ErrTrimmed, index.first)
	}
	return index.last, nil
}

// hasRecord reports whether the backend must have a record: it is in the slot's log, for which no write is queued.
func (q *writeQueue) hasRecord(slot api.Slot, seq ownership.Seq) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	index := q.slots[slot]
	return seq >= index.first && seq <= index.last && index.written == index.queued
}

func (q *writeQueue) Size(slot api.Slot) int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	if index := q.slots[slot]; index != nil {
		return index.size()
	}
	return 0
}

// SizeAfter returns about how many bytes the records of a slot have that follow one.
func (q *writeQueue) SizeAfter(slot api.Slot, seq ownership.Seq) int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	if index := q.slots[slot]; index != nil {
		return int64(index.total() - index.totalAt(max(seq, index.first-1)))
	}
	return 0
}

package slotstore

import (
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
)

// Deletion says that values of a slot were deleted, whose bytes may still be in files.
type Deletion struct {
	Slot  api.Slot
	Since time.Time // of the first one
	// MayWait says that all were in batches with PurgeLater.
	MayWait bool

	count  uint64
	urgent uint64    // those among count that may not wait
	asked  time.Time // when Deletions returned it
}

// deletions are the slots that wait for a purge. Each has an entry in the store, so that a restart does not forget it.
type deletions struct {
	db *database

	mu    sync.Mutex
	slots map[api.Slot]Deletion
}

func deletionKey(slot api.Slot) []byte {
	return binary.BigEndian.AppendUint16(append([]byte{storeRecords}, deletionName...), uint16(slot))
}

// encode negates the time of a deletion that may wait.
func (d Deletion) encode() []byte {
	millis := d.Since.UnixMilli()
	if d.MayWait {
		millis = -millis
	}
	return binary.BigEndian.AppendUint64(nil, uint64(millis))
}

func decodeDeletion(slot api.Slot, value []byte) Deletion {
	millis := int64(binary.BigEndian.Uint64(value))
	return Deletion{Slot: slot, Since: time.UnixMilli(max(millis, -millis)), MayWait: millis < 0}
}

func (l *deletions) load() error {
	l.slots = make(map[api.Slot]Deletion)
	first := deletionKey(0)
	entries, err := l.db.pebble.NewIter(&pebble.IterOptions{LowerBound: first, UpperBound: append(deletionKey(1<<16-1), 0)})
	if err != nil {
		return err
	}
	for ok := entries.First(); ok; ok = entries.Next() {
		if key, value := entries.Key(), entries.Value(); len(key) == len(first) && len(value) == 8 {
			slot := api.Slot(binary.BigEndian.Uint16(key[len(key)-2:]))
			l.slots[slot] = decodeDeletion(slot, value)
		}
	}
	return errors.Join(entries.Error(), entries.Close())
}

// around calls write, which deletes values of a slot. The slot is noted before, so that a crash cannot leave the deletion without the
// note, and after, so that a purge in between does not count.
func (l *deletions) around(slot api.Slot, mayWait bool, write func() error) error {
	if err := l.note(slot, mayWait); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	return l.note(slot, mayWait)
}

func (l *deletions) note(slot api.Slot, mayWait bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	d, isNoted := l.slots[slot]
	d.count++
	if !mayWait {
		d.urgent++
	}
	switch {
	case !isNoted:
		d.Slot, d.Since, d.MayWait = slot, time.Now(), mayWait
	case d.MayWait && !mayWait:
		d.MayWait = false
	default: // the stored entry is still right
		l.slots[slot] = d
		return nil
	}
	return l.store(d)
}

// store needs the lock.
func (l *deletions) store(d Deletion) error {
	l.slots[d.Slot] = d
	return l.db.write(pebble.NoSync, func(batch *pebble.Batch) error {
		return batch.Set(deletionKey(d.Slot), d.encode(), nil)
	})
}

func (s *pebbleStore) Deletions() []Deletion { return s.deletions.list() }

func (l *deletions) list() []Deletion {
	l.mu.Lock()
	defer l.mu.Unlock()
	all, now := make([]Deletion, 0, len(l.slots)), time.Now()
	for _, d := range l.slots {
		d.asked = now
		all = append(all, d)
	}
	return all
}

func (s *pebbleStore) Purged(purged Deletion) error { return s.deletions.purged(purged) }

func (l *deletions) purged(purged Deletion) (err error) {
	defer l.db.recoverPanic(&err)
	l.mu.Lock()
	defer l.mu.Unlock()
	if now, isNoted := l.slots[purged.Slot]; isNoted && now.count != purged.count {
		now.Since = purged.asked
		now.MayWait = now.urgent == purged.urgent
		return l.store(now)
	}
	delete(l.slots, purged.Slot)
	return l.db.write(pebble.NoSync, func(batch *pebble.Batch) error { return batch.Delete(deletionKey(purged.Slot), nil) })
}

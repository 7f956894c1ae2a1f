package simulation

import (
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// logObserver is between a node's replication and its log. It sees every write once it is durable, so it knows what a
// crash would leave, and checks the invariants that concern a single store.
type logObserver struct {
	slotlog.Store
	self    api.Replica
	checker *checker

	mu      sync.Mutex
	opened  bool // replication has read the log
	stopped bool // the process has ended: later callbacks do not count
	slots   map[api.Slot]*durableSlot
}

// durableSlot is what is durable of one slot.
type durableSlot struct {
	highestAdopted api.Epoch // including writes that are not durable yet
	meta           slotlog.Meta
	records        map[ownership.Seq]durableRecord
	last           ownership.Seq
	truncating     int // truncations and resets in progress
}

type durableRecord struct {
	digest  uint64 // of the log up to the record
	content uint64 // hash of the record itself
}

// newLogObserver continues with what the previous process's observer knew, if the store is the same.
func newLogObserver(store slotlog.Store, self api.Replica, checker *checker, before *logObserver) *logObserver {
	w := &logObserver{Store: store, self: self, checker: checker, slots: make(map[api.Slot]*durableSlot)}
	if before != nil {
		w.slots = before.slots
	}
	return w
}

func (o *logObserver) open() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.opened = true
}

func (o *logObserver) stop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stopped = true
}

func (o *logObserver) slot(slot api.Slot) *durableSlot {
	e := o.slots[slot]
	if e == nil {
		e = &durableSlot{records: make(map[ownership.Seq]durableRecord)}
		o.slots[slot] = e
	}
	return e
}

// Load checks that what was durable has survived the crash.
func (o *logObserver) Load() (map[api.Slot]slotlog.LoadedSlot, error) {
	found, err := o.Store.Load()
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for slot, e := range o.slots {
		loaded := found[slot]
		if loaded.AdoptedEpoch < e.meta.AdoptedEpoch {
			o.checker.violation("4: %v restarted with epoch %d of slot %d, but %d was durable", o.self, loaded.AdoptedEpoch, slot, e.meta.AdoptedEpoch)
		}
		if e.truncating == 0 && loaded.Last < e.last {
			o.checker.violation("%v restarted with %d as the last record of slot %d, but %d was durable", o.self, loaded.Last, slot, e.last)
		}
	}
	o.slots = make(map[api.Slot]*durableSlot)
	for slot, loaded := range found {
		e := o.slot(slot)
		e.meta, e.highestAdopted, e.last = loaded.Meta, loaded.AdoptedEpoch, loaded.Last
		for next := loaded.First; next <= loaded.Last && !loaded.IsDamaged; {
			entries, err := o.Store.Read(slot, next, 1<<20)
			if err != nil || len(entries) == 0 {
				return nil, err
			}
			e.add(entries)
			next = entries[len(entries)-1].Seq + 1
		}
	}
	return found, nil
}

func (e *durableSlot) add(entries []slotlog.Entry) {
	for _, entry := range entries {
		e.records[entry.Seq], e.last = durableRecord{entry.Digest, xxhash.Sum64(innerRecord(entry.Record))}, entry.Seq
	}
}

// beforeWrite checks a write that begins.
func (o *logObserver) beforeWrite(slot api.Slot, meta slotlog.Meta, cuts bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e := o.slot(slot)
	if meta.AdoptedEpoch < e.highestAdopted {
		o.checker.violation("4: %v went from epoch %d of slot %d back to %d", o.self, e.highestAdopted, slot, meta.AdoptedEpoch)
	}
	e.highestAdopted = max(e.highestAdopted, meta.AdoptedEpoch)
	if cuts {
		e.truncating++
	}
}

// afterWrite returns a callback that calls f once the write is durable, and then done.
func (o *logObserver) afterWrite(slot api.Slot, done func(error), f func(*durableSlot)) func(error) {
	return func(err error) {
		o.mu.Lock()
		if err == nil && !o.stopped {
			f(o.slot(slot))
		}
		o.mu.Unlock()
		if done != nil {
			done(err)
		}
	}
}

func (o *logObserver) Append(slot api.Slot, entries []slotlog.Entry, meta *slotlog.Meta, done func(error)) {
	if meta != nil {
		o.beforeWrite(slot, *meta, false)
	}
	entries = slices.Clone(entries)
	o.Store.Append(slot, entries, meta, o.afterWrite(slot, done, func(e *durableSlot) {
		e.add(entries)
		if meta != nil {
			e.meta = *meta
		}
	}))
}

func (o *logObserver) SetMeta(slot api.Slot, meta slotlog.Meta, done func(error)) {
	o.beforeWrite(slot, meta, false)
	o.Store.SetMeta(slot, meta, o.afterWrite(slot, done, func(e *durableSlot) { e.meta = meta }))
}

func (o *logObserver) Truncate(slot api.Slot, last ownership.Seq, meta slotlog.Meta, done func(error)) {
	o.beforeWrite(slot, meta, true)
	o.Store.Truncate(slot, last, meta, o.afterWrite(slot, done, func(e *durableSlot) {
		e.truncating--
		e.meta, e.last = meta, min(e.last, last)
		for seq := range e.records {
			if seq > last {
				delete(e.records, seq)
			}
		}
	}))
}

func (o *logObserver) Reset(slot api.Slot, meta slotlog.Meta, done func(error)) {
	o.beforeWrite(slot, meta, true)
	if !meta.HasState {
		o.checker.checkReset(o.self, slot, meta)
	}
	o.Store.Reset(slot, meta, o.afterWrite(slot, done, func(e *durableSlot) {
		e.truncating--
		e.meta, e.last = meta, meta.Base
		clear(e.records)
	}))
}

// DropState checks that the slot's log was reset before. This does not hold while replication reads the log at the
// start.
func (o *logObserver) DropState(slot api.Slot) error {
	o.mu.Lock()
	meta, opened := o.slot(slot).meta, o.opened
	o.mu.Unlock()
	if opened && meta.AckedEpoch > 0 && meta.AckedEpoch >= meta.AdoptedEpoch {
		o.checker.violation("10: %v deletes slot %d at epoch %d, but has acknowledged records in %d", o.self, slot, meta.AdoptedEpoch, meta.AckedEpoch)
	}
	return o.Store.DropState(slot)
}

// has reports whether a record is durable: in the log, or in the state before it. known is false if the process has
// ended, or knows that the slot is damaged.
func (o *logObserver) has(slot api.Slot, seq ownership.Seq, digest uint64) (has, known bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e := o.slot(slot)
	if e.meta.IsDamaged {
		return false, false
	}
	kept, found := e.records[seq]
	if found && kept.digest != digest {
		return false, !o.stopped
	}
	return e.meta.HasState && (found || seq <= e.meta.Base || seq < e.last), !o.stopped
}

// find returns the number of a record, and the digest of the log up to it.
func (o *logObserver) find(slot api.Slot, record []byte) (at ownership.Seq, digest uint64, found bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e, content := o.slot(slot), xxhash.Sum64(record)
	for at = e.last; at > 0; at-- {
		kept, found := e.records[at]
		if !found {
			break
		}
		if kept.content == content {
			return at, kept.digest, true
		}
	}
	return 0, 0, false
}

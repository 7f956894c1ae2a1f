package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// replicaLog is this store's log of one slot: what the slotlog.Store has of it, and its newest records in memory.
// It neither knows who is primary nor what the records mean. The slot's lock guards it, except for mark.
type replicaLog struct {
	store  slotlog.Store
	number api.Slot
	notify func()      // schedules work on the slot, because more is on disk or committed
	fail   func(error) // ends the engine

	meta         slotlog.Meta
	last         seq             // last record
	tip          uint64          // digest of the chain at last
	tail         []slotlog.Entry // the newest records: at least all that are not applied
	commit       seq             // last record known to be committed
	durable      seq             // last record on disk, as of the last refresh
	durableEpoch api.Epoch       // highest meta.Adopted on disk, as of the last refresh
	mark         durableMark
}

func newReplicaLog(s *slot, found slotlog.LoadedSlot) *replicaLog {
	l := &replicaLog{
		store: s.engine.options.Log, number: s.number,
		notify: func() { s.engine.workers.add(s) }, fail: s.engine.fail,
		meta: found.Meta, last: found.Last, tip: found.Tip, durable: found.Last, durableEpoch: found.AdoptedEpoch,
		mark: durableMark{seq: found.Last, epoch: found.AdoptedEpoch},
	}
	if l.last == 0 && l.meta.Base == 0 {
		l.tip = l.meta.Digest
	}
	return l
}

// refresh updates durable and durableEpoch: the store has reported writes since the last call.
func (l *replicaLog) refresh() {
	l.durable, l.durableEpoch = l.mark.load()
	l.durable = min(l.durable, l.last)
}

// entryAt returns record n from memory; ok is false if only the store may have it.
func (l *replicaLog) entryAt(n seq) (entry slotlog.Entry, ok bool) {
	if len(l.tail) == 0 || n < l.tail[0].Seq || n > l.last {
		return entry, false
	}
	return l.tail[n-l.tail[0].Seq], true
}

// inMemory returns the records from n on, or none if only the store has record n.
func (l *replicaLog) inMemory(n seq) []slotlog.Entry {
	if _, ok := l.entryAt(n); !ok {
		return nil
	}
	return l.tail[n-l.tail[0].Seq:]
}

// digestAt returns the digest of the chain at record n; ok is false if it is not in memory.
func (l *replicaLog) digestAt(n seq) (digest uint64, ok bool) {
	switch {
	case n == l.last:
		return l.tip, true
	case n == l.meta.Base:
		return l.meta.Digest, true
	}
	entry, ok := l.entryAt(n)
	return entry.Digest, ok
}

// readDigest returns the digest of the chain at record n, which the store has. A store that cannot read it fails the
// engine.
func (l *replicaLog) readDigest(n seq) uint64 {
	entries, err := l.store.Read(l.number, n, 1)
	if err != nil || len(entries) == 0 || entries[0].Seq != n {
		l.fail(fmt.Errorf("cannot read record %d of slot %d: %w", n, l.number, errors.Join(err, errNoState)))
		return 0
	}
	return entries[0].Digest
}

// newEntry is the record that would follow the last one.
func (l *replicaLog) newEntry(epoch api.Epoch, kind uint8, record []byte) slotlog.Entry {
	entry := slotlog.Entry{Seq: l.last + 1, Epoch: epoch, Kind: kind, Record: record}
	entry.Digest = chainDigest(l.tip, entry)
	return entry
}

// append queues records, which follow the last one, for the disk.
func (l *replicaLog) append(entries []slotlog.Entry) {
	l.tail = append(l.tail, entries...)
	end := entries[len(entries)-1]
	l.last, l.tip = end.Seq, end.Digest
	truncations := l.mark.truncationCount()
	l.store.Append(l.number, entries, nil, func(err error) {
		if err == nil {
			l.mark.advanceSeq(truncations, end.Seq)
			l.notify()
		}
	})
}

// learnCommit records how far the primary has committed.
func (l *replicaLog) learnCommit(upTo seq) {
	if upTo = min(upTo, l.last); upTo > l.commit {
		l.commit = upTo
		l.notify()
	}
}

// knownCommit is the last record that this process or an earlier one knew to be committed.
func (l *replicaLog) knownCommit() seq { return max(l.commit, l.meta.Commit) }

// applyLimit is the last record that may be applied: it is committed, and on this store's disk. A replica that
// catches up learns of commits that did not wait for it. If it applied records that its own disk can still lose, the
// service's state could be ahead of the log after a crash.
func (l *replicaLog) applyLimit() seq { return min(l.commit, l.durable) }

// recordEpoch makes a configuration the last one adopted, in memory: from then on lower epochs are rejected. The
// caller makes it durable.
func (l *replicaLog) recordEpoch(next slotConfig) {
	if next.Epoch >= l.meta.AdoptedEpoch {
		l.meta.AdoptedEpoch, l.meta.Config = next.Epoch, next
	}
}

// persistEpoch adopts a configuration durably, and with it a history unless that is nil.
func (l *replicaLog) persistEpoch(next slotConfig, history []ownership.EpochStart) {
	if history != nil {
		l.meta.History = history
	}
	l.recordEpoch(next)
	l.store.SetMeta(l.number, l.metaCopy(), l.epochDurable(l.meta.AdoptedEpoch))
}

func (l *replicaLog) epochDurable(epoch api.Epoch) func(error) {
	return func(err error) {
		if err == nil {
			l.mark.advanceEpoch(epoch)
			l.notify()
		}
	}
}

// followEpoch adopts the epoch of another primary together with the history of its log, and removes the records after
// shared: the last one that both logs have.
func (l *replicaLog) followEpoch(next slotConfig, history []ownership.EpochStart, shared seq) {
	l.recordEpoch(next)
	l.meta.HasState, l.meta.History = true, slices.Clone(history)
	l.truncateMemory(shared)
	truncations, epochDurable := l.mark.truncationCount(), l.epochDurable(l.meta.AdoptedEpoch)
	l.store.Truncate(l.number, shared, l.metaCopy(), func(err error) {
		if err == nil {
			l.mark.advanceSeq(truncations, shared) // all that was queued before is on disk too
		}
		epochDurable(err)
	})
}

func (l *replicaLog) truncateMemory(last seq) {
	if last >= l.last {
		return
	}
	if digest, ok := l.digestAt(last); ok {
		l.tip = digest
	} else {
		l.tip = l.readDigest(last)
	}
	if len(l.tail) > 0 {
		l.tail = slices.Clone(l.tail[:max(0, int(last+1)-int(l.tail[0].Seq))])
	}
	l.last, l.durable = last, min(l.durable, last)
	l.mark.truncated(last)
}

// reset removes all records. hasState says whether the store has state of the slot from now on; if so it is the state after
// record at, with which the log begins. done is called once that is on disk.
func (l *replicaLog) reset(hasState bool, at seq, digest uint64, history []ownership.EpochStart, done func(error)) {
	l.meta.HasState, l.meta.History, l.meta.Base, l.meta.Digest = hasState, history, at, digest
	l.meta.IsDamaged, l.meta.Had = false, 0
	l.last, l.tip, l.commit, l.meta.Commit, l.durable, l.tail = at, digest, at, at, at, nil
	truncations, epoch := l.mark.truncated(0), l.meta.AdoptedEpoch
	l.store.Reset(l.number, l.metaCopy(), func(err error) {
		if err == nil {
			l.mark.advanceSeq(truncations, at)
			l.mark.advanceEpoch(epoch)
		}
		done(err)
	})
}

// trimMemory frees the records up to upTo. It waits until they are most of the tail.
func (l *replicaLog) trimMemory(upTo seq) {
	if len(l.tail) == 0 || l.tail[0].Seq > upTo {
		return
	}
	n := int(upTo - l.tail[0].Seq + 1)
	if n == len(l.tail) {
		l.tail = nil
	} else if n > len(l.tail)/2 {
		l.tail = slices.Clone(l.tail[n:])
	}
}

// bytesAfter is the size of the records after n that are in memory, as all are that a replica in sync has not
// acknowledged.
func (l *replicaLog) bytesAfter(n seq) (size uint64) {
	for _, entry := range l.tail {
		if entry.Seq > n {
			size += uint64(len(entry.Record))
		}
	}
	return size
}

// metaCopy is meta for the store, which keeps what it is given.
func (l *replicaLog) metaCopy() slotlog.Meta {
	meta := l.meta
	meta.History = slices.Clone(meta.History)
	return meta
}

// chainDigest is the digest of a log that ends with entry; tip is that of the log before it.
func chainDigest(tip uint64, entry slotlog.Entry) uint64 {
	var head [17]byte
	binary.BigEndian.PutUint64(head[:], tip)
	binary.BigEndian.PutUint64(head[8:], uint64(entry.Seq))
	head[16] = entry.Kind
	var digest xxhash.Digest
	digest.Reset()
	_, _ = digest.Write(head[:]) // never fails
	_, _ = digest.Write(entry.Record)
	return digest.Sum64()
}

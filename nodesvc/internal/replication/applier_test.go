package replication

import (
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/tests/wait"
)

// delayedLog is a log that can delay appended records, so that they are not on disk.
type delayedLog struct {
	slotlog.Store
	delay   bool
	delayed []func()
}

func (l *delayedLog) Append(slot api.Slot, entries []slotlog.Entry, meta *slotlog.Meta, done func(error)) {
	if !l.delay {
		l.Store.Append(slot, entries, meta, done)
		return
	}
	l.delayed = append(l.delayed, func() { l.Store.Append(slot, entries, meta, done) })
}

// A replica may learn that a record is committed before its own disk has the record. It applies the record only after
// that: otherwise the service's state could be ahead of the log after a crash.
func TestCommittedRecordIsAppliedOnceDurable(t *testing.T) {
	log := &delayedLog{Store: slotlog.NewMemory()}
	defer log.Close()
	service := newMapService()
	engine, err := Open(Config{Self: api.Replica{Node: "n2", Store: storeID("n2")}, Bits: testBits, Service: service, Log: log, Volatile: true})
	if err != nil {
		t.Fatal(err)
	}
	defer engine.Close()
	primary := api.Replica{Node: "n1", Store: storeID("n1")}
	at := SlotEpoch{Slot: 7, Epoch: 3}
	s := engine.slots.get(7)
	receive(engine, primary, Start{SlotEpoch: at, Primary: primary, ISR: []api.Replica{primary}, History: []ownership.EpochStart{{Epoch: 3, Start: 1}}})
	entry := slotlog.Entry{Seq: 1, Epoch: 3, Record: []byte("a=1")}
	entry.Digest = chainDigest(0, entry)
	log.delay = true
	receive(engine, primary, Append{SlotEpoch: at, Commit: 1, Entries: []slotlog.Entry{entry}})
	wait.For(t, "the commit", func() bool {
		holding, _ := s.holding()
		return !s.isBeingProcessed() && holding.Committed == 1
	})
	if got := service.get(7, "a"); got != "" {
		t.Errorf("%q is applied before the record is durable", got)
	}
	for _, write := range log.delayed {
		write()
	}
	wait.For(t, "the record to be applied", func() bool { return service.get(7, "a") == "1" })
}

// isBeingProcessed reports whether a worker processes the slot or is about to.
func (s *slot) isBeingProcessed() bool {
	return s.engine.workers.work.has(s) || s.engine.workers.stateChanges.has(s)
}

func (q *workQueue) has(s *slot) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.states[s.number] != workIdle
}

// Of three committed records two are on disk: the applier takes those two.
func TestApplierTakesOnlyDurableRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		defer tc.stopAll()
		s := startNodes(tc, 1)[0].slots.get(7)
		s.mu.Lock()
		s.log.tail = []slotlog.Entry{{Seq: 1}, {Seq: 2}, {Seq: 3}}
		s.log.last, s.log.commit, s.log.durable = 3, 3, 2
		s.mu.Unlock()
		entries, err := s.applier.next()
		if err != nil || len(entries) != 2 {
			t.Errorf("%d records are to be applied, 2 are on disk; %v", len(entries), err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.log.tail, s.log.last, s.log.commit, s.log.durable = nil, 0, 0, 0
	})
}

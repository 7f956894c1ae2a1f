package replication

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/tests/wait"
)

// durableService keeps the number of the last record that has changed it, as a store on disk does.
type durableService struct {
	*mapService
	applied map[api.Slot]ownership.Seq
	killed  bool // the process is killed while RestoreAt replaces a state
}

func (d *durableService) ApplyAt(slot api.Slot, seq ownership.Seq, record []byte) (any, error) {
	d.applied[slot] = seq
	return d.Apply(slot, record)
}

func (d *durableService) RestoreAt(slot api.Slot, seq ownership.Seq, r io.Reader) error {
	if d.killed {
		delete(d.applied, slot)
		return errors.Join(d.Drop(slot), ErrBroken)
	}
	d.applied[slot] = seq
	return d.Restore(slot, r)
}

func (d *durableService) Applied(slot api.Slot) (ownership.Seq, error) { return d.applied[slot], nil }

func (d *durableService) Sync() error { return nil }

func newDurableService() *durableService {
	return &durableService{mapService: newMapService(), applied: map[api.Slot]ownership.Seq{}}
}

// openDurable opens an engine that is the only replica of slot 7.
func openDurable(t *testing.T, dir string, service Service) (*Engine, slotlog.Store) {
	t.Helper()
	log, err := slotlog.OpenDisk(dir, slotlog.DiskOptions{})
	if err != nil {
		t.Fatal(err)
	}
	self := api.Replica{Node: "n1", Store: storeID("n1")}
	engine, err := Open(Config{Self: self, Bits: testBits, Service: service, Log: log, LogBytes: 1})
	if err != nil {
		t.Fatal(err)
	}
	config := api.SlotConfig{Slot: 7, Epoch: 1, Primary: "n1", ISR: []api.Replica{self}, Want: []api.NodeID{"n1"}}
	engine.ApplyConfigs(api.SlotFeed{Settings: api.Settings{Replicas: 1, SlotBits: testBits}, Slots: []api.SlotConfig{config}})
	return engine, log
}

func put(t *testing.T, engine *Engine, record string) {
	t.Helper()
	if _, err := engine.Update(t.Context(), 7, []byte("a"), func() ([]byte, error) { return []byte(record), nil }); err != nil {
		t.Fatal(err)
	}
}

// untilFailed returns a context that ends when the engine fails.
func untilFailed(t *testing.T, engine *Engine) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		select {
		case <-engine.Failed():
		case <-ctx.Done():
		}
	}()
	return ctx
}

// After a restore that was broken off, the log may end with records that have not changed the service. It must reach back to the last one
// that has, or the node cannot start again.
func TestRestartAfterAbortedRestore(t *testing.T) {
	dir, service := t.TempDir(), newDurableService()
	engine, log := openDurable(t, dir, service)
	put(t, engine, "a=1")
	broken := io.MultiReader(bytes.NewReader(make([]byte, 2*pieceSize)), iotest.ErrReader(errors.New("broken")))
	if err := engine.Restore(t.Context(), 7, broken, true); err == nil {
		t.Fatal("an incomplete state was restored")
	}
	wait.For(t, "the pieces to be discarded", func() bool { return engine.slots.get(7).applier.covered() >= 4 })
	if err := engine.trimmer.trim([]*slot{engine.slots.get(7)}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(engine.Close(), log.Close()); err != nil {
		t.Fatal(err)
	}
	engine, log = openDurable(t, dir, service)
	if got := service.get(7, "a"); got != "1" {
		t.Errorf("after a restart, a is %q", got)
	}
	put(t, engine, "a=2")
	if err := errors.Join(engine.Close(), log.Close()); err != nil {
		t.Fatal(err)
	}
}

// A process may be killed while its service replaces a slot's state by one that an operator restores. The service is empty then, and gets
// the state from the log.
func TestKilledWhileRestoring(t *testing.T) {
	dir, service := t.TempDir(), newDurableService()
	engine, log := openDurable(t, dir, service)
	for range 5 {
		put(t, engine, "a="+strings.Repeat("x", 20<<10))
	}
	if err := engine.trimmer.trim([]*slot{engine.slots.get(7)}); err != nil {
		t.Fatal(err)
	}
	service.killed = true
	_ = engine.Restore(untilFailed(t, engine), 7, strings.NewReader("a=restored\n"), true)
	_ = errors.Join(engine.Close(), log.Close())

	service.killed = false
	engine, log = openDurable(t, dir, service)
	put(t, engine, "b=2")
	if a, b := service.get(7, "a"), service.get(7, "b"); a != "restored" || b != "2" {
		t.Errorf("after a restart, a is %q and b is %q", a, b)
	}
	if err := errors.Join(engine.Close(), log.Close()); err != nil {
		t.Fatal(err)
	}
}

// Clients may write to a slot between the pieces of a restore. A replica that crashes after such a write must still restore the state, as
// the others do.
func TestCrashBetweenPieces(t *testing.T) {
	f := func(name string, end uint8, applied ownership.Seq, state, want map[string]string) {
		t.Run(name, func(t *testing.T) {
			dir, service := t.TempDir(), newDurableService()
			log, err := slotlog.OpenDisk(dir, slotlog.DiskOptions{})
			if err != nil {
				t.Fatal(err)
			}
			var entries []slotlog.Entry
			add := func(kind uint8, record string) {
				next := slotlog.Entry{Seq: ownership.Seq(len(entries) + 1), Epoch: 1, Kind: kind, Record: []byte(record)}
				next.Digest = chainDigest(0, next)
				if len(entries) > 0 {
					next.Digest = chainDigest(entries[len(entries)-1].Digest, next)
				}
				entries = append(entries, next)
			}
			add(recordService, "a=1")
			add(recordRestore, string(pieceFirst)+"a=restored\n")
			add(recordService, "c=3")
			add(recordRestore, string(end))
			add(recordService, "d=5")
			meta := slotlog.Meta{AdoptedEpoch: 1, AckedEpoch: 1, HasState: true, History: []ownership.EpochStart{{Epoch: 1, Start: 1}}}
			done := make(chan error)
			log.Append(7, entries, &meta, func(err error) { done <- err })
			err = errors.Join(<-done, log.SaveState(7, 2, restoreMark, func(io.Writer) error { return nil })) // a restore has begun with record 2
			if err := errors.Join(err, log.Close()); err != nil {
				t.Fatal(err)
			}
			service.applied[7], service.slots[7] = applied, state
			engine, log := openDurable(t, dir, service)
			put(t, engine, "e=6")
			if got := service.slots[7]; !maps.Equal(got, want) {
				t.Errorf("after the crash the state is %v, want %v", got, want)
			}
			if err := errors.Join(engine.Close(), log.Close()); err != nil {
				t.Fatal(err)
			}
		})
	}
	restored := map[string]string{"a": "restored", "d": "5", "e": "6"}
	f("before the first piece", pieceLast, 1, map[string]string{"a": "1"}, restored)
	f("after a write", pieceLast, 3, map[string]string{"a": "1", "c": "3"}, restored)
	f("during the replacement", pieceLast, 0, nil, restored)
	f("after the replacement", pieceLast, 4, map[string]string{"a": "restored"}, restored)
	f("after a later write", pieceLast, 5, map[string]string{"a": "restored", "d": "5"}, restored)
	kept := map[string]string{"a": "1", "c": "3", "d": "5", "e": "6"}
	f("before a restore that is broken off", pieceAbort, 1, map[string]string{"a": "1"}, kept)
	f("within a restore that is broken off", pieceAbort, 3, map[string]string{"a": "1", "c": "3"}, kept)
}

// After such a crash, the service's state or the alarms are ahead of the records that count as applied. They must not be copied as if they were
// not, nor be kept if the primary's log lacks what they include.
func TestStateAheadOfLog(t *testing.T) {
	f := func(name string, ahead func(*applier) *seq) {
		t.Run(name, func(t *testing.T) {
			engine, log := openDurable(t, t.TempDir(), newDurableService())
			put(t, engine, "a=1")
			put(t, engine, "a=2")
			s := engine.slots.get(7)
			s.applier.mu.Lock()
			s.mu.Lock()
			s.applier.applied, *ahead(s.applier) = 1, 2
			s.mu.Unlock()
			s.applier.mu.Unlock()
			if err := (&outgoingCopy{slot: s}).captureState(); !errors.Is(err, errRestoring) {
				t.Errorf("the state was copied: %v", err)
			}
			primary := api.Replica{Node: "n2", Store: storeID("n2")}
			receive(engine, primary, Start{
				Slot: 7, Epoch: 2, Primary: primary, ISR: []api.Replica{primary}, Last: 1,
				History: []ownership.EpochStart{{Epoch: 1, Start: 1}, {Epoch: 2, Start: 2}},
			})
			s.mu.Lock()
			agrees := s.follower.logsAgree
			s.mu.Unlock()
			if agrees {
				t.Error("it follows a log that lacks a record of its state")
			}
			if err := errors.Join(engine.Close(), log.Close()); err != nil {
				t.Fatal(err)
			}
		})
	}
	f("service", func(a *applier) *seq { return &a.ahead })
	f("alarms", func(a *applier) *seq { return &a.alarmsAhead })
}

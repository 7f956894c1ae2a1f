package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// The service's state and the alarms are two stores, and a crash may leave either one behind the other, or in the middle of a restore. After
// each start, both must have every record exactly once. The test kills processes at random writes, and compares both with the log.
func TestAlarmsAfterCrashes(t *testing.T) {
	t.Parallel()
	f := func(name string, service func(*machine) Service) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(tier.Size(1, crashSeeds)) {
				m := newMachine(seed)
				for life := 0; life < crashesPerSeed && !t.Failed(); life++ {
					runUntilKilled(t, m, service(m), fmt.Sprintf("seed %d, process %d", seed, life))
				}
			}
		})
	}
	f("in memory", inMemory)
	f("durable", onDisk)
}

func inMemory(m *machine) Service  { return recordsService{m} }
func onDisk(m *machine) Service    { return durableRecords{recordsService{m}} }
func withViews(m *machine) Service { return viewedRecords{durableRecords{recordsService{m}}} }

const (
	crashSeeds     = 15
	crashesPerSeed = 6
	writesPerLife  = 40
)

// crashingNode is the only replica of slot 7, on a machine.
type crashingNode struct {
	t      *testing.T
	on     *machine
	engine *Engine
	log    slotlog.Store
	slot   *slot
	ctx    context.Context // ends with the process
	cancel context.CancelFunc
	steps  string // for messages

	restoring *slotOp // of a restore whose last piece has not been appended
	state     []byte  // what is left of the state to be restored
}

// runUntilKilled runs a process that does random things until it is killed.
func runUntilKilled(t *testing.T, m *machine, service Service, name string) {
	t.Helper()
	n := openCrashing(t, m, service, 1+m.random.IntN(writesPerLife), name)
	if n == nil {
		return
	}
	defer n.close()
	for n.compare() && n.step() {
	}
}

// openCrashing starts a process that will be killed at a write; 0: at none. It returns nil if that was at the start.
func openCrashing(t *testing.T, m *machine, service Service, killIn int, name string) *crashingNode {
	t.Helper()
	m.start(service, killIn)
	log, err := slotlog.OpenDisk("/log", slotlog.DiskOptions{FS: m.disk})
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	self := api.Replica{Node: "n1", Store: storeID("n1")}
	engine, err := Open(Config{Self: self, Bits: testBits, Service: service, Alarms: recordsAlarms{m}, Log: crashableLog{log, m}, LogBytes: 1})
	if err != nil {
		if !errors.Is(err, errKilled) {
			t.Errorf("%s does not start: %v", name, err)
		}
		_ = log.Close()
		return nil
	}
	config := api.SlotConfig{Slot: 7, Epoch: 1, Primary: "n1", ISR: []api.Replica{self}, Want: []api.NodeID{"n1"}}
	engine.ApplyConfigs(api.SlotFeed{Settings: api.Settings{Replicas: 1, SlotBits: testBits}, Slots: []api.SlotConfig{config}})
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		select {
		case <-engine.Failed():
			cancel()
		case <-ctx.Done():
		}
	}()
	return &crashingNode{t: t, on: m, engine: engine, log: log, slot: engine.slots.get(7), ctx: ctx, cancel: cancel, steps: name + ":"}
}

// close kills the process if it still runs.
func (n *crashingNode) close() {
	n.on.kill()
	n.cancel()
	if n.restoring != nil {
		n.restoring.end()
	}
	_, _ = n.engine.Close(), n.log.Close()
}

// If a service does not keep its state on disk, the state that was saved last is from before a restore that is in progress. After a crash, all
// pieces of the restore have to be read again, although the alarms include records between them.
func TestKilledWhileRestoringWithAlarms(t *testing.T) {
	for seed := range uint64(12) {
		m := newMachine(seed)
		n := openCrashing(t, m, inMemory(m), 0, "")
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		_, err := n.engine.UpdateAlarms(n.ctx, 7, []byte("a1 "))
		must(err)
		must(n.engine.trimmer.trim([]*slot{n.slot}))
		must(n.restore(2))
		_, err = n.engine.UpdateAlarms(n.ctx, 7, []byte("a3 "))
		must(errors.Join(err, recordsAlarms{m}.Sync()))
		m.killAt(1)
		if err := n.restore(5); err == nil {
			t.Error("the process was not killed")
		}
		n.close()
		if n = openCrashing(t, m, inMemory(m), 0, fmt.Sprint("seed ", seed)); n.compare() {
			n.close()
		}
	}
}

// A log that ends before the alarms has lost records, also if the service's state is older than its end.
func TestAlarmsAheadOfTheLog(t *testing.T) {
	m := newMachine(1)
	n := openCrashing(t, m, inMemory(m), 0, "")
	_, first := n.engine.UpdateAlarms(n.ctx, 7, []byte("a1 "))
	_, second := n.engine.Update(n.ctx, 7, nil, func() ([]byte, error) { return []byte("s2 "), nil })
	older := m.disk.CrashClone(vfs.CrashCloneCfg{})
	_, third := n.engine.UpdateAlarms(n.ctx, 7, []byte("a3 "))
	synced := recordsAlarms{m}.Sync()
	n.close()
	m.start(inMemory(m), 0)
	log, err := slotlog.OpenDisk("/log", slotlog.DiskOptions{FS: older})
	if err := errors.Join(first, second, third, synced, err); err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	engine, err := Open(Config{Self: n.engine.options.Self, Bits: testBits, Service: inMemory(m), Alarms: recordsAlarms{m}, Log: log})
	if err == nil {
		_ = engine.Close()
	}
	if !errors.Is(err, errNoState) {
		t.Errorf("the start: %v", err)
	}
}

// compare compares both stores with the log. It returns false if the process was killed, or the test has failed.
func (n *crashingNode) compare() bool {
	s, at := n.slot, seq(0)
	wait.For(n.t, n.steps+" all to be applied", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		at = s.applier.applied
		return at == s.log.last || n.ctx.Err() != nil
	})
	service, alarms, err := n.on.expected(at)
	if err != nil {
		n.t.Fatal(n.steps, err)
	}
	s.applier.mu.Lock()
	gotService, gotAlarms := n.on.now(&n.on.service).records, n.on.now(&n.on.alarms).records
	s.applier.mu.Unlock()
	n.on.mu.Lock()
	defer n.on.mu.Unlock()
	if n.on.killed {
		return false
	}
	if err := n.engine.Err(); err != nil {
		n.t.Errorf("%s: %v", n.steps, err)
		return false
	}
	if gotService != service || gotAlarms != alarms {
		n.t.Errorf("%s the service has %q, not %q; the alarms are %q, not %q", n.steps, gotService, service, gotAlarms, alarms)
		return false
	}
	return true
}

// step does one of the things that can happen to a slot. It returns false if the process was killed.
func (n *crashingNode) step() bool {
	n.on.mu.Lock()
	choice, number := n.on.random.IntN(10), len(n.on.entries)+1
	n.on.mu.Unlock()
	var err error
	switch {
	case choice < 3:
		n.steps += fmt.Sprintf(" write %d", number)
		_, err = n.engine.Update(n.ctx, 7, nil, func() ([]byte, error) { return n.record("s", number), nil })
	case choice < 6:
		n.steps += fmt.Sprintf(" alarm %d", number)
		_, err = n.engine.UpdateAlarms(n.ctx, 7, n.record("a", number))
	case choice < 8:
		err = n.restore(number)
	default:
		n.steps += " trim"
		err = n.engine.trimmer.trim([]*slot{n.slot})
	}
	n.on.mu.Lock()
	defer n.on.mu.Unlock()
	if err != nil && !n.on.killed {
		n.t.Errorf("%s: %v; %v", n.steps, err, n.engine.Err())
	}
	return err == nil
}

func (n *crashingNode) record(kind string, number int) []byte {
	return fmt.Appendf(nil, "%s%d \n%s", kind, number, strings.Repeat("x", 8<<10))
}

// restore appends a piece of a state, or breaks the restore off.
func (n *crashingNode) restore(number int) (err error) {
	if n.restoring == nil {
		if n.restoring, err = n.slot.beginOp(n.ctx); err != nil {
			return err
		}
		n.state = n.newState(number)
		n.steps += fmt.Sprintf(" restore %d from %q", number, n.state)
		if err := n.slot.beginRestore(true); err != nil {
			return err
		}
		half := len(n.state) / 2
		err = n.restoring.appendPiece(n.ctx, append([]byte{pieceFirst}, n.state[:half]...))
		n.state = n.state[half:]
		return err
	}
	defer func() {
		n.slot.endRestore()
		n.restoring.end()
		n.restoring = nil
	}()
	if number%4 == 0 {
		n.steps += fmt.Sprintf(" break off %d", number)
		return nil
	}
	n.steps += fmt.Sprintf(" restored %d", number)
	if err := n.restoring.appendPiece(n.ctx, append([]byte{pieceLast}, n.state...)); !errors.Is(err, errRefusedState) {
		return err
	}
	return nil
}

// newState returns a state to be restored, with alarms or without.
func (n *crashingNode) newState(number int) []byte {
	var state bytes.Buffer
	w := &stateWriter{w: &state}
	if number%2 == 0 {
		_ = w.writeAlarms(textView(fmt.Sprintf("A%d ", number))) // a bytes.Buffer never fails
	}
	if number%5 == 0 {
		_, _ = io.WriteString(w, refused)
	}
	_, _ = fmt.Fprintf(w, "S%d ", number)
	_ = w.flush()
	return state.Bytes()
}

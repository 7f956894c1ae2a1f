package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/tests/wait"
)

// alarm adds a record of alarms to slot 7.
func (n *testNode) alarm(t *testing.T, record string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	retry(t, "alarm "+record, func() error {
		_, err := n.UpdateAlarms(ctx, 7, []byte(record))
		return err
	})
}

// write adds a record of the service to slot 7.
func (n *testNode) write(t *testing.T, record string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	retry(t, "write "+record, func() error {
		_, err := n.Update(ctx, 7, nil, func() ([]byte, error) { return []byte(record), nil })
		return err
	})
}

// awaitRecords waits until nodes have applied these records of slot 7, and compares their digests.
func (tc *testCluster) awaitRecords(service, alarms string, nodes ...*testNode) {
	tc.t.Helper()
	var first string
	for _, n := range nodes {
		m := tc.machines[n.self.Node]
		wait.For(tc.t, fmt.Sprintf("%s to have %q and the alarms %q", n.self.Node, service, alarms), func() bool {
			return m.now(&m.service).records == service && m.now(&m.alarms).records == alarms
		})
		wait.For(tc.t, "equal digests", func() bool {
			at, digest, err := n.Digest(7)
			state := fmt.Sprintf("%d %x %v", at, digest, err)
			if first == "" {
				first = state
			}
			return state == first
		})
	}
}

// The alarms of a slot are where its state is: on replicas that follow the log, on those that get a copy, on the next primary, and in
// backups.
func TestAlarmsStayWithTheirSlot(t *testing.T) {
	f := func(name string, service func(*machine) Service) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc := newTestCluster(t, 2)
				tc.serviceOn = service
				defer tc.stopAll()
				nodes := startNodes(tc, 3)
				n1, n2, n3 := nodes[0], nodes[1], nodes[2]
				tc.want(7, "n1", "n2")
				n1.alarm(t, "a1 ")
				tc.awaitRecords("", "a1 ", n1, n2)
				n1.write(t, "s2 ")
				tc.want(7, "n1", "n3")
				tc.await(7, "n3 to replace n2", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1", "n3") })
				tc.awaitRecords("s2 ", "a1 ", n1, n3)
				wait.For(t, "n2 to delete its state", func() bool {
					m := tc.machines["n2"]
					return m.now(&m.service) == stored{} && m.now(&m.alarms) == stored{}
				})
				n1.alarm(t, "a3 ")
				tc.kill(n1)
				n3.awaitServing(t, 7)
				n3.alarm(t, "a4 ")
				tc.want(7, "n3", "n1")
				n1 = tc.start("n1")
				tc.awaitRecords("s2 ", "a1 a3 a4 ", n1, n3)
				tc.backUpAndRestore(n3, n1, "s2 ", "a1 a3 a4 ")
			})
		})
	}
	f("in memory", inMemory)
	f("durable", onDisk)
	f("with views", withViews)
}

// backUpAndRestore restores a backup with alarms and one without over each other.
func (tc *testCluster) backUpAndRestore(primary, follower *testNode, service, alarms string) {
	t := tc.t
	t.Helper()
	var backup bytes.Buffer
	if err := primary.Backup(t.Context(), 7, func(api.Epoch, ownership.Seq) (io.Writer, error) { return &backup, nil }); err != nil {
		t.Fatal(err)
	}
	restore := func(state string) {
		t.Helper()
		if err := primary.Restore(t.Context(), 7, strings.NewReader(state), true); err != nil {
			t.Fatal(err)
		}
	}
	primary.alarm(t, "later ")
	restore(backup.String())
	tc.awaitRecords(service, alarms, primary, follower)
	restore("only the service's ")
	tc.awaitRecords("only the service's ", "", primary, follower)
	primary.alarm(t, "new ")
	tc.awaitRecords("only the service's ", "new ", primary, follower)
	restore(backup.String())
	primary.alarm(t, "last ")
	tc.awaitRecords(service, alarms+"last ", primary, follower)
	primary.alarm(t, "paused ")
	restore(backup.String())
	tc.awaitRecords(service, "paused "+alarms, primary, follower)
	restore("only the service's ")
	tc.awaitRecords("only the service's ", "paused ", primary, follower)
	restore("")
	tc.awaitRecords("", "paused ", primary, follower)
}

// A process may be killed while a copy replaces a slot's state. After the next start the replica has the state from before, the copy, or
// nothing, but neither half of one.
func TestKilledDuringCopy(t *testing.T) {
	outcomes := make(map[string]int)
	for seed := range uint64(60) {
		m := newMachine(seed)
		m.service.versions[0] = stored{"old ", AlarmsPosition{Applied: 1}}
		m.alarms.versions[0] = stored{"old ", AlarmsPosition{Applied: 2, Service: 1}}
		engine, log := openOn(t, m)
		copied := combinedBytes(t, "copied ", "copied ")
		m.killAt(int(seed % 8))
		err := engine.slots.get(7).applier.replace(20, 1, []ownership.EpochStart{{Epoch: 1, Start: 1}}, func() (io.ReadCloser, error) {
			return io.NopCloser(bytes.NewReader(copied)), nil
		})
		if err != nil && !errors.Is(err, errKilled) {
			t.Fatal(err)
		}
		m.kill()
		_, _ = engine.Close(), log.Close()
		m.start(onDisk(m), 0)
		engine, log = openOn(t, m)
		got := fmt.Sprintf("%s%s%d", m.now(&m.service).records, m.now(&m.alarms).records, engine.slots.get(7).applier.applied)
		outcomes[got]++
		if err := errors.Join(engine.Close(), log.Close()); err != nil {
			t.Fatal(err)
		}
	}
	for got := range outcomes {
		if got != "copied copied 20" && got != "0" {
			t.Errorf("%d replicas have %q", outcomes[got], got)
		}
	}
	if len(outcomes) != 2 {
		t.Errorf("the outcomes are %v", outcomes)
	}
}

// openOn opens an engine that has no role in slot 7. Its log begins as the machine's stores do.
func openOn(t *testing.T, m *machine) (*Engine, slotlog.Store) {
	t.Helper()
	log, err := slotlog.OpenDisk("/log", slotlog.DiskOptions{FS: m.disk})
	if err != nil {
		t.Fatal(err)
	}
	engine, err := Open(Config{
		Self: api.Replica{Node: "n1", Store: storeID("n1")}, Bits: testBits, Service: onDisk(m), Alarms: recordsAlarms{m}, Log: crashableLog{log, m},
	})
	if err != nil {
		t.Fatal(err)
	}
	return engine, log
}

func combinedBytes(t *testing.T, service, alarms string) []byte {
	t.Helper()
	var state bytes.Buffer
	if _, err := (combinedView{textView(alarms), textView(service)}).WriteTo(&state); err != nil {
		t.Fatal(err)
	}
	return state.Bytes()
}

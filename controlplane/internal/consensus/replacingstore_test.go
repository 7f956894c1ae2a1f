package consensus

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/logs"
	"github.com/stead-io/stead/tests/wait"
)

// fullStore refuses a number of writes.
type fullStore struct {
	*raft.InmemStore
	refusals atomic.Int64
}

func (s *fullStore) StoreLogs(entries []*raft.Log) error {
	if s.refusals.Add(-1) >= 0 {
		return syscall.ENOSPC
	}
	return s.InmemStore.StoreLogs(entries)
}

// TestFollowerReplacesEntriesAfterAFullDisk: a former leader has an entry that the next one lacks. It can remove that entry, but at first
// it cannot store the other one.
func TestFollowerReplacesEntriesAfterAFullDisk(t *testing.T) {
	t.Parallel()
	disk, logger := &fullStore{InmemStore: raft.NewInmemStore()}, newRaftLogger(logs.New(t).Logger())
	founding := raft.EncodeConfiguration(initialConfiguration([]api.MemberID{"c1", "c2"}))
	own := []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: founding}, {Index: 2, Term: 1, Type: raft.LogNoop}}
	if err := disk.StoreLogs(own); err != nil {
		t.Fatal(err)
	}
	_, leader := raft.NewInmemTransportWithTimeout("c1", wait.Limit)
	_, transport := raft.NewInmemTransport("c2")
	leader.Connect("c2", transport)
	conf := raftConfig(Config{ID: "c2", RoundTrip: time.Hour, SnapshotInterval: time.Hour}, logger)
	follower, err := raft.NewRaft(conf, &raft.MockFSM{}, newReplacingStore(disk, logger.sink), disk, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = follower.Shutdown().Error() }()

	disk.refusals.Store(2)
	request := &raft.AppendEntriesRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("c1"), Addr: []byte("c1"),
		Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 2, Term: 2, Type: raft.LogNoop}},
	}
	wait.For(t, "the follower to accept the entry", func() bool {
		var response raft.AppendEntriesResponse
		err := leader.AppendEntries("c2", "c2", request, &response)
		return err == nil && response.Success
	})
	var stored raft.Log
	if err := disk.GetLog(2, &stored); err != nil || stored.Term != 2 {
		t.Errorf("the follower has an entry of term %d: %v", stored.Term, err)
	}
}

// TestWritesThatFailAtOnce: only a write that replaces the log's end waits for the disk, and only while the member runs.
func TestWritesThatFailAtOnce(t *testing.T) {
	f := func(name string, prepare func(*replacingStore) error) {
		t.Helper()
		disk := &fullStore{InmemStore: raft.NewInmemStore()}
		store := newReplacingStore(disk, newRaftLogger(logs.New(t).Logger()).sink)
		if err := errors.Join(store.StoreLogs([]*raft.Log{{Index: 1}, {Index: 2}}), prepare(store)); err != nil {
			t.Fatal(err)
		}
		disk.refusals.Store(1)
		if err := store.StoreLogs([]*raft.Log{{Index: 3}}); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: the write has returned %v", name, err)
		}
	}
	f("no removal", func(*replacingStore) error { return nil })
	f("a compaction", func(s *replacingStore) error { return s.DeleteRange(1, 1) })
	f("a finished replacement", func(s *replacingStore) error {
		return errors.Join(s.DeleteRange(2, 2), s.StoreLogs([]*raft.Log{{Index: 2}}))
	})
	f("a stopped member", func(s *replacingStore) error {
		s.stop()
		return s.DeleteRange(2, 2)
	})
}

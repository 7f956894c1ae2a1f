package controlplane

import (
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/wait"
)

// TestManagedNodesAreReplaced: one of three nodes fails. The other replicas of its slots become primary at once. After
// ReplaceAfter, the other nodes take its places.
func TestManagedNodesAreReplaced(t *testing.T) {
	t.Parallel()
	l := newLone(t, func(config *Config) {
		config.Settings.State, config.Settings.Replicas, config.Settings.SlotBits = api.StateManaged, 2, api.SlotBitsMin
		config.ReplaceAfter, config.EvictShare = api.TTLDefault, 0.5
	})
	l.registerTogether(managed("n1", 1), managed("n2", 2), managed("n3", 3))
	wait.For(t, "slots on all nodes", func() bool { return len(l.first.local.State().Slots.Held()) == 3 })
	index := l.first.local.State().Nodes.Get("n3").Index
	wait.For(t, "the failover", func() bool { // a leader restarts the ttl when it first sees a session, and after a stall
		if problem := l.first.beats.Beat("n3", api.Beat{}, time.Now().Add(-api.TTLMax)); problem != nil {
			t.Fatal(problem)
		}
		return l.first.local.State().Slots.Held()[index] == 0
	})
	if node := l.first.local.State().Nodes.Get("n3"); node.Status != api.NodeDown || node.Out {
		t.Errorf("after the failover n3 is %+v", node)
	}
	wait.For(t, "n3 to be replaced", func() bool {
		state := l.first.local.State()
		return len(state.History().Pending()) == 0 && state.Nodes.Get("n3").Out
	})
	for _, slot := range l.first.local.State().Ring().SlotsSince(0, true) {
		if len(slot.Want) != 2 || slot.Want[0] == "n3" || slot.Want[1] == "n3" {
			t.Fatalf("slot %d should have the replicas %v", slot.Slot, slot.Want)
		}
	}
}

// TestDamageOutlastsLeader: a leader that has not got a node's report knows of the damage, too.
func TestDamageOutlastsLeader(t *testing.T) {
	t.Parallel()
	l := newLone(t, func(config *Config) {
		config.Settings.State, config.Settings.SlotBits = api.StateManaged, api.SlotBitsMin
	})
	registration := api.Registration{
		ID: "n1", Address: "127.0.0.1:1", State: api.StateManaged, StoreID: api.StoreID(strings.Repeat("a", 32)), Boot: 1, Nonce: "x",
	}
	if _, err := l.first.proposer.Propose(t.Context(), fsm.By("test"), ringstate.Register{Registration: registration}); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the node to be out", func() bool {
		return l.first.beats.Beat("n1", api.Beat{Leaving: true, Store: &api.StoreReport{Damaged: "7.sst"}}, time.Now()) == nil && l.first.local.State().Nodes.Get("n1").Out
	})
	if report := (&beats{local: new(localReplica)}).StoreOf(l.first.local.State().Nodes.Get("n1")); report == nil || report.Damaged != "7.sst" {
		t.Errorf("another member reports %+v", report)
	}
}

// TestCopyOfStoreIsRefused: a copy of a node's data directory cannot replace the node while the node sends beats. The same
// process can register at another address, and so can a new process after the old one has been silent.
func TestCopyOfStoreIsRefused(t *testing.T) {
	t.Parallel()
	l := newLone(t, func(config *Config) {
		config.Settings.State, config.Settings.SlotBits = api.StateManaged, api.SlotBitsMin
	})
	original := api.Registration{
		ID: "n1", Address: "127.0.0.1:1", State: api.StateManaged, StoreID: api.StoreID(strings.Repeat("a", 32)), Boot: 1, Nonce: "x",
	}
	if _, err := l.first.proposer.Propose(t.Context(), fsm.By("test"), ringstate.Register{Registration: original}); err != nil {
		t.Fatal(err)
	}
	f := func(name string, registration api.Registration, silent time.Duration, want api.Code) {
		t.Helper()
		now := time.Now()
		if problem := l.first.beats.Beat("n1", api.Beat{}, now.Add(-silent)); problem != nil {
			t.Fatal(problem)
		}
		got := api.Code("")
		if problem := l.first.beats.checkCopy(registration, now); problem != nil {
			got = problem.Code
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	copied, restarted, moved := original, original, original
	copied.Boot, copied.Nonce, copied.Address = 2, "y", "127.0.0.1:2"
	restarted.Boot, restarted.Nonce = 2, "y"
	moved.Address = "127.0.0.1:2"
	f("a copy", copied, 0, api.CodeNodeAlive)
	f("a copy, a moment later", copied, storeSilenceMin-time.Millisecond, api.CodeNodeAlive)
	f("the store on another machine", copied, storeSilenceMin, "")
	f("a restart", restarted, 0, "")
	f("the same process", moved, 0, "")
	f("a node that is not registered", api.Registration{ID: "n2", StoreID: original.StoreID}, 0, "")
}

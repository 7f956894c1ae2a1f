package replication

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// startReplicas starts nodes that all hold slot 7, which has a value.
func startReplicas(t *testing.T, replicas int) (*testCluster, []*testNode) {
	tc := newTestCluster(t, replicas)
	tc.ackTimeout = wait.Limit
	t.Cleanup(tc.stopAll)
	nodes := startNodes(tc, replicas)
	tc.want(7, []api.NodeID{"n1", "n2", "n3"}[:replicas]...)
	nodes[0].put(t, 7, "a", "right")
	for _, n := range nodes {
		n.awaitValue(t, 7, "a", "right")
	}
	return tc, nodes
}

// spoil changes a node's state without a record.
func (n *testNode) spoil(value string) { _, _ = n.service.Apply(7, []byte("a="+value)) }

// compare has the primary of slot 7 compare the replicas until that is complete.
func (tc *testCluster) compare(keep api.NodeID) (result api.SlotCheck) {
	tc.t.Helper()
	wait.For(tc.t, "a complete comparison", func() bool {
		var err error
		result, err = tc.owner(7).Compare(tc.t.Context(), 7, keep, Urgent)
		return err == nil && result.Outcome != api.CheckIncomplete
	})
	return result
}

func (tc *testCluster) wantOutcome(keep api.NodeID, want api.CheckOutcome) {
	tc.t.Helper()
	if got := tc.compare(keep); got.Outcome != want {
		tc.t.Fatalf("got %+v, want %s", got, want)
	}
}

// awaitRepaired waits until all nodes have a value, and agree again.
func (tc *testCluster) awaitRepaired(nodes []*testNode, value string) {
	tc.t.Helper()
	for _, n := range nodes {
		n.awaitValue(tc.t, 7, "a", value)
	}
	tc.wantOutcome("", api.CheckSame)
	for _, n := range nodes {
		wait.For(tc.t, "the difference to be forgotten", func() bool { return len(n.Differing()) == 0 })
	}
	tc.await(7, "the wanted primary", func(c api.SlotConfig) bool { return c.Primary == "n1" })
}

// Replicas are compared after the same record, also while the slot takes writes.
func TestCompareDuringWrites(t *testing.T) {
	_, nodes := startReplicas(t, 3)
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for writer := range 4 {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				_, _ = nodes[0].Update(ctx, 7, []byte{byte(writer)}, func() ([]byte, error) { return fmt.Appendf(nil, "%d=%d", writer, i), nil })
			}
		})
	}
	for seen := map[uint64]bool{}; len(seen) < 20; {
		result, err := nodes[0].Compare(ctx, 7, "", Urgent)
		if err != nil || result.Outcome != api.CheckSame || len(result.Replicas) != 3 {
			t.Fatalf("%+v, %v", result, err)
		}
		seen[result.Seq] = true
	}
	if _, err := nodes[1].Compare(ctx, 7, "", Urgent); api.CodeOf(err) != api.CodeNotOwner {
		t.Errorf("a follower: %v", err)
	}
}

// Two replicas that agree repair the third, whether that is the primary or a follower.
func TestMajorityRepairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, nodes := startReplicas(t, 3)
		for _, spoiled := range []int{1, 0, 2} { // a repaired replica is a witness again once all have agreed
			nodes[spoiled].spoil("wrong")
			tc.wantOutcome("", api.CheckRepairing)
			tc.awaitRepaired(nodes, "right")
		}
	})
}

// Of two replicas that differ, neither is replaced until an operator decides.
func TestOperatorDecides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for keep, value := range map[api.NodeID]string{"n1": "right", "n2": "other"} {
			tc, nodes := startReplicas(t, 2)
			nodes[1].spoil("other")
			tc.wantOutcome("", api.CheckDiffers)
			wait.For(t, "the follower to know", func() bool { return slices.Equal(nodes[1].Findings().Differing, []api.Slot{7}) })
			tc.wantOutcome("", api.CheckDiffers)
			if _, err := nodes[0].Compare(t.Context(), 7, "n9", Urgent); api.CodeOf(err) != api.CodeInvalid {
				t.Errorf("a node without a replica: %v", err)
			}
			tc.wantOutcome(keep, api.CheckRepairing)
			tc.awaitRepaired(nodes, value)
		}
	})
}

// A primary that is known to be unsound gives no copy of its state.
func TestUnsoundPrimaryGivesNoCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := startReplicas(t, 1)
		s := nodes[0].slots.get(7)
		s.mu.Lock()
		s.acceptStanding(unsound)
		s.mu.Unlock()
		if err := (&outgoingCopy{slot: s}).captureState(); err != errUnsound {
			t.Errorf("got %v", err)
		}
	})
}

func TestJudge(t *testing.T) {
	// A letter is the digest of a replica; a capital one is that of a witness.
	f := func(digests string, keep api.NodeID, wanted int, want api.CheckOutcome, wantStandings string) {
		t.Helper()
		answers := map[api.Replica]Compared{}
		replica := func(i int) api.Replica { return api.Replica{Node: api.NodeID(fmt.Sprint("n", i+1))} }
		for i := range digests {
			answers[replica(i)] = Compared{Digest: [32]byte{strings.ToLower(digests)[i]}, Witness: digests[i] < 'a'}
		}
		result, standings := judge(answers, keep, wanted)
		got := ""
		for i := range len(standings) {
			got += fmt.Sprint(standings[replica(i)])
		}
		if result.Outcome != want || got != wantStandings {
			t.Errorf("%s, keep %q: got %s and %q, want %s and %q", digests, keep, result.Outcome, got, want, wantStandings)
		}
	}
	f("A", "", 1, api.CheckSame, "0")
	f("Aa", "", 2, api.CheckSame, "00")
	f("AA", "", 3, api.CheckIncomplete, "")
	f("A", "n1", 2, api.CheckIncomplete, "0")
	f("AB", "", 2, api.CheckDiffers, "11")
	f("AB", "", 3, api.CheckDiffers, "11")
	f("ABC", "", 3, api.CheckDiffers, "111")
	f("ABA", "", 3, api.CheckRepairing, "121")
	f("ABa", "", 3, api.CheckDiffers, "111") // the third may be a copy of the first
	f("AABB", "", 3, api.CheckDiffers, "1111")
	f("ABA", "n2", 3, api.CheckRepairing, "212")
}

// A node whose service has no room hands its slots over, takes writes as a follower, and gets the slots back when there is room.
func TestFullServiceYields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, nodes := startReplicas(t, 2)
		n1, n2 := nodes[0], nodes[1]
		n1.serviceFull.Store(true)
		n2.awaitServing(t, 7)
		n2.put(t, 7, "a", "2")
		n1.awaitValue(t, 7, "a", "2")
		s := n2.slots.get(7)
		s.waitFor(t, "the primary to know why", func() bool { return s.primary.replicas.lacksRoom(n1.self) })
		if moves := n2.Moves(); len(moves.Blocked) != 1 || moves.Blocked[0].Reason != diskNearlyFull {
			t.Errorf("moves: %+v", moves)
		}

		n2.serviceFull.Store(true)
		wait.For(t, "n2 to notice", n2.disk.hasNoRoom)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := n2.Update(ctx, 7, []byte("a"), func() ([]byte, error) { return []byte("a=3"), nil }); api.CodeOf(err) != api.CodeStorageFull {
			t.Errorf("a write without room on any replica: %v", err)
		}
		n2.get(t, 7, "a", "2")
		if n1.Stats().HandOvers != 1 || n2.Stats().HandOvers != 0 {
			t.Error("the slot has moved back and forth")
		}

		n1.serviceFull.Store(false)
		tc.await(7, "n1 to serve again", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1", "n2") })
	})
}

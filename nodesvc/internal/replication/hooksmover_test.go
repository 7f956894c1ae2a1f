package replication

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// newHooksCluster starts two nodes of a service without a log (state hooks). Slot 7 is served by the first.
func newHooksCluster(t *testing.T) (tc *testCluster, n1, n2 *testNode) {
	t.Helper()
	tc = newTestCluster(t, 1)
	tc.withoutLog = true
	n1, n2 = tc.start("n1"), tc.start("n2")
	tc.want(7, "n1")
	n1.awaitServing(t, 7)
	return tc, n1, n2
}

// A slot moves between three nodes while requests change its state. No change is lost.
func TestHooksMoveUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	tc := newTestCluster(t, 1)
	tc.withoutLog = true
	defer tc.stopAll()
	startNodes(tc, 3)
	tc.want(7, "n1")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var succeeded int
	var client sync.WaitGroup
	client.Go(func() {
		for ctx.Err() == nil {
			if n := tc.owner(7); n != nil && n.increment(7) {
				succeeded++
			}
		}
	})
	moves := 0
	for began := time.Now(); moves < 5 || time.Since(began) < 3*time.Second; moves++ {
		to := api.NodeID(fmt.Sprint("n", 1+(moves+1)%3))
		tc.want(7, to)
		tc.await(7, "the move", func(c api.SlotConfig) bool { return hasReplicas(c, to, to) })
	}
	stop()
	client.Wait()
	owner := tc.owner(7)
	wait.For(t, fmt.Sprintf("the count of %d requests", succeeded), func() bool {
		return owner.service.get(7, "n") == strconv.Itoa(succeeded)
	})
	t.Logf("%d requests, %d moves", succeeded, moves)
}

// A slot whose dry run fails is not moved. It is served, and operators see why. After a dry run that succeeds it moves.
func TestDryRunFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, n1, _ := newHooksCluster(t)
		defer tc.stopAll()
		var fails atomic.Bool
		fails.Store(true)
		n1.service.setDryRun(func(api.Slot) error {
			if fails.Load() {
				return errors.New("it is too large")
			}
			return nil
		})
		tc.want(7, "n2")
		n1.awaitBlocked(t, "too large")
		if !n1.increment(7) {
			t.Error("the slot is not served")
		}
		fails.Store(false)
		tc.await(7, "the move", func(c api.SlotConfig) bool { return hasReplicas(c, "n2", "n2") })
	})
}

// A slot is not moved while a request is in progress, however long that takes: a copy would lack what the request changes
// later.
func TestLongRequestDelaysMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, n1, n2 := newHooksCluster(t)
		defer tc.stopAll()
		end, began := make(chan struct{}), make(chan struct{})
		var request sync.WaitGroup
		request.Go(func() {
			_ = n1.Read(context.Background(), 7, func() error {
				close(began)
				<-end
				_, err := n1.service.Apply(7, []byte("late=1"))
				return err
			}, true)
		})
		<-began
		tc.want(7, "n2")
		n1.awaitBlocked(t, "do not end")
		close(end)
		request.Wait()
		tc.await(7, "the move", func(c api.SlotConfig) bool { return hasReplicas(c, "n2", "n2") })
		if got := n2.service.get(7, "late"); got != "1" {
			t.Errorf("late is %q after the move, want 1", got)
		}
	})
}

// A function that holds the slot sees in its status that the slot is to move. What the function changes until it returns is
// moved too.
func TestHoldDelaysMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, n1, n2 := newHooksCluster(t)
		defer tc.stopAll()
		began := make(chan struct{})
		var holding sync.WaitGroup
		holding.Go(func() {
			err := n1.Hold(context.Background(), 7, func(context.Context) {
				close(began)
				for status := n1.SlotStatus(7); status.State == Serving; status = n1.SlotStatus(7) {
					<-status.Changed
				}
				if _, err := n1.service.Apply(7, []byte("late=1")); err != nil {
					t.Error(err)
				}
			})
			if err != nil {
				t.Error(err)
			}
		})
		<-began
		tc.want(7, "n2")
		tc.await(7, "the move", func(c api.SlotConfig) bool { return hasReplicas(c, "n2", "n2") })
		holding.Wait()
		if got := n2.service.get(7, "late"); got != "1" {
			t.Errorf("late is %q after the move, want 1", got)
		}
		err := n1.Hold(context.Background(), 7, func(context.Context) { t.Error("n1 holds the slot after the move") })
		if api.CodeOf(err) != api.CodeNotOwner {
			t.Errorf("Hold after the move returned %v, want %s", err, api.CodeNotOwner)
		}
	})
}

// The other store was given the copy and may have joined the in-sync set. If the handover is aborted then, this store serves
// requests again only in a new epoch.
func TestAbortAfterCopyWaitsForNewEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, n1, _ := newHooksCluster(t)
		defer tc.stopAll()
		s, to := n1.slots.get(7), api.Replica{Node: "n9", Store: storeID("n9")}
		s.mu.Lock()
		epoch := s.primary.epoch
		s.primary.handover = &handover{to: to, release: n1.limits.handovers.acquire(s), state: handoverCopied}
		s.primary.pending = []api.Replica{to}
		hooksMover{}.abort(s.primary, s.primary.replicas.get(to), time.Now())
		serves := s.primary.state() == primaryServing
		s.mu.Unlock()
		if serves {
			t.Error("the slot is served although the other store may be in sync")
		}
		wait.For(t, "a new epoch", func() bool {
			status := n1.SlotStatus(7)
			return status.State == Serving && status.Epoch > epoch
		})
	})
}

// awaitBlocked waits until the node reports that slot 7 cannot move, for a reason that contains why.
func (n *testNode) awaitBlocked(t *testing.T, why string) {
	t.Helper()
	wait.For(t, "a move that is blocked: "+why, func() bool {
		blocked := n.Moves().Blocked
		return len(blocked) == 1 && blocked[0].Slot == 7 && strings.Contains(blocked[0].Reason, why)
	})
}

// increment is a request that adds 1 to a number in the service's state. It reports whether it succeeded.
func (n *testNode) increment(slot api.Slot) bool {
	ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
	defer cancel()
	return n.Read(ctx, slot, func() error {
		count, _ := strconv.Atoi(n.service.get(slot, "n"))
		_, err := n.service.Apply(slot, fmt.Appendf(nil, "n=%d", count+1))
		return err
	}, true) == nil
}

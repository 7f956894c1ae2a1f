package replication

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// idleService is an IdleMover. The test says which slots are in use.
type idleService struct {
	Service
	*usedSlots
}

type usedSlots struct {
	mu     sync.Mutex
	inUse  map[api.Slot]bool
	asked  int
	waited time.Duration // in the last call
}

func (u *usedSlots) InUse(slot api.Slot, waited time.Duration) (api.SlotsInUse, bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.asked++
	u.waited = waited
	return api.SlotsInUse{Slots: 1}, u.inUse[slot]
}

func (u *usedSlots) release(slot api.Slot) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.inUse, slot)
}

func (u *usedSlots) calls() (asked int, waited time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.asked, u.waited
}

// newIdleCluster starts two nodes of an IdleMover. The first serves the given slots, which are in use.
func newIdleCluster(t *testing.T, slots ...api.Slot) (tc *testCluster, n1 *testNode, used *usedSlots) {
	t.Helper()
	tc, used = newTestCluster(t, 1), &usedSlots{inUse: make(map[api.Slot]bool)}
	tc.withoutLog, tc.used = true, used
	for _, slot := range slots {
		used.inUse[slot] = true
	}
	n1 = startNodes(tc, 2)[0]
	for _, slot := range slots {
		tc.want(slot, "n1")
		n1.awaitServing(t, slot)
	}
	return tc, n1, used
}

func (n *testNode) awaitInUse(t *testing.T, slots int) {
	t.Helper()
	wait.For(t, "the report of the slots in use", func() bool {
		use := n.Moves().InUse
		return use == nil && slots == 0 || use != nil && use.Slots == slots
	})
}

// Slots in use are served without a pause, however long they wait. They are more than may move at a time, and an idle one moves past them.
func TestSlotsInUseStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := []api.Slot{1, 2, 3, 4, 5, 6, 7}
		tc, n1, used := newIdleCluster(t, slots...)
		defer tc.stopAll()
		for _, slot := range slots {
			tc.want(slot, "n2")
		}
		n1.awaitInUse(t, len(slots))
		changed := n1.SlotStatus(1).Changed // a socket would end with it
		time.Sleep(10 * time.Minute)
		select {
		case <-changed:
			t.Error("a slot in use has paused")
		default:
		}
		if moves := n1.Moves(); len(moves.Blocked) > 0 || moves.Waiting != len(slots) || n1.Stats().HandOversBacked > 0 {
			t.Errorf("the wait counts as a failure: %+v", moves)
		}
		if asked, _ := used.calls(); asked > 2*600*len(slots) {
			t.Errorf("the service was asked %d times in 600 s", asked)
		}
		used.release(7)
		tc.await(7, "the move", func(c api.SlotConfig) bool { return hasReplicas(c, "n2", "n2") })
		n1.awaitInUse(t, len(slots)-1)
	})
}

// After a cancelled move, the next one waits from the beginning.
func TestCancelEndsWaitForIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc, n1, used := newIdleCluster(t, 7)
		defer tc.stopAll()
		tc.want(7, "n2")
		time.Sleep(time.Minute)
		if _, waited := used.calls(); waited < 50*time.Second {
			t.Errorf("the slot has waited for %v, want about a minute", waited)
		}
		tc.want(7, "n1")
		synctest.Wait()
		n1.awaitInUse(t, 0)
		tc.want(7, "n2")
		n1.awaitInUse(t, 1)
		if _, waited := used.calls(); waited > 10*time.Second {
			t.Errorf("the slot has waited for %v since the second move began", waited)
		}
	})
}

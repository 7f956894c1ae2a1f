package replication

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// restTime is how long a slot stays active after its last write, at most.
const restTime = 10 * time.Second

// withRestingSlots calls test with the primary and the follower of the slots 7 and 8, once those rest. The full visit is half a minute away.
func withRestingSlots(t *testing.T, test func(t *testing.T, primary, follower *testNode)) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		for _, slot := range []api.Slot{7, 8} {
			tc.want(slot, "n1", "n2")
			tc.await(slot, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
			nodes[0].put(t, slot, "a", "1")
		}
		time.Sleep(restTime + maintenanceInterval/2)
		nodes[0].wantActive(t)
		nodes[1].wantActive(t)
		test(t, nodes[0], nodes[1])
	})
}

func (n *testNode) wantActive(t *testing.T, want ...api.Slot) {
	t.Helper()
	synctest.Wait()
	var got []api.Slot
	n.slots.active.each(func(number api.Slot) { got = append(got, number) })
	if !slices.Equal(got, want) {
		t.Errorf("%s has the active slots %v, want %v", n.self.Node, got, want)
	}
}

func TestOnlyChangedSlotsAreActive(t *testing.T) {
	withRestingSlots(t, func(t *testing.T, primary, follower *testNode) {
		_, _, _, _ = primary.Moves(), primary.Findings(), primary.Stats(), primary.Sizes()
		primary.SlotStatus(7)
		primary.wantActive(t)
		primary.put(t, 8, "a", "2")
		primary.wantActive(t, 8)
		follower.wantActive(t, 8)
		time.Sleep(restTime)
		primary.wantActive(t)
		follower.wantActive(t)
	})
}

func TestSlotThatDiffersStaysActive(t *testing.T) {
	withRestingSlots(t, func(t *testing.T, primary, _ *testNode) {
		primary.Remember(Findings{Differing: []api.Slot{8}})
		time.Sleep(restTime)
		primary.wantActive(t, 8)
		if got := primary.Differing(); !slices.Equal(got, []api.Slot{8}) {
			t.Errorf("the slots %v differ", got)
		}
	})
}

func TestRestingSlotsAreHeldForANewArchive(t *testing.T) {
	withRestingSlots(t, func(t *testing.T, primary, _ *testNode) {
		primary.Archiving().Enable(true)
		primary.wantActive(t, 7, 8)
	})
}

// Neither a service nor a disk locks a slot when it changes.
func TestRestingFollowerReportsWithinASecond(t *testing.T) {
	f := func(setReady func(n *testNode, isReady bool)) {
		withRestingSlots(t, func(t *testing.T, primary, follower *testNode) {
			for _, want := range []bool{false, true} {
				setReady(follower, want)
				time.Sleep(maintenanceInterval)
				s := primary.slots.get(7)
				s.mu.Lock()
				got := s.primary.replicas.isReady(follower.self)
				s.mu.Unlock()
				if got != want {
					t.Errorf("the follower counts as ready: %v, want %v", got, want)
				}
				time.Sleep(restTime)
			}
			follower.wantActive(t)
		})
	}
	f(func(n *testNode, isReady bool) { n.service.setPrepared(func() bool { return isReady }) })
	f(func(n *testNode, isReady bool) { n.serviceFull.Store(!isReady) })
}

func TestFullVisitFindsAForgottenSlot(t *testing.T) {
	withRestingSlots(t, func(t *testing.T, primary, _ *testNode) {
		s := primary.slots.get(8)
		s.mu.lockToRead()
		s.check.differs = true
		s.mu.Unlock()
		primary.wantActive(t)
		time.Sleep(ticksPerFullVisit * maintenanceInterval)
		primary.wantActive(t, 8)
	})
}

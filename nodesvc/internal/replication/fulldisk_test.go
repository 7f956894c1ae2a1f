package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
)

// The primary refuses writes while the disk of a replica in sync is full. It accepts them again once there is space, although
// no write was acknowledged in the meantime that could have said so.
func TestWritesResumeWhenReplicaHasSpaceAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		s := n1.slots.get(7)
		n2.disk.full.Store(true) // maintenance will find that it is not
		n2.workers.add(n2.slots.get(7))
		s.waitFor(t, "the primary to learn that the disk is full", func() bool { return s.primary.isAnyFull() })
		s.waitFor(t, "the primary to learn that the disk has space", func() bool { return !s.primary.isAnyFull() })
		n1.put(t, 7, "a", "2")
	})
}

// An update that frees space is replicated while the disks are full, and others are refused.
func TestFreeingPassesFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1 := nodes[0]
		tc.want(7, "n1", "n2")
		tc.await(7, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
		n1.put(t, 7, "a", "1")
		update := func(ctx context.Context) error {
			synctest.Wait() // maintenance would find that the disks are not full
			for _, n := range nodes {
				n.disk.full.Store(true)
			}
			_, err := n1.Update(ctx, 7, []byte("a"), func() ([]byte, error) { return []byte("a=2"), nil })
			return err
		}
		if err := update(t.Context()); api.CodeOf(err) != api.CodeStorageFull {
			t.Fatal("an ordinary update:", err)
		}
		if err := update(fulldisk.Freeing(t.Context())); err != nil {
			t.Fatal("an update that frees space:", err)
		}
		n1.get(t, 7, "a", "2")
	})
}

// A replica whose disk is full leaves the in-sync set if its node is down, although it still responds. The slot takes writes again.
func TestFullDiskOfNodeThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(isDownFirst bool) {
			t.Helper()
			tc := newTestCluster(t, 2)
			defer tc.stopAll()
			nodes := startNodes(tc, 2)
			n1, n2 := nodes[0], nodes[1]
			tc.want(7, "n1", "n2")
			tc.await(7, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
			n1.put(t, 7, "a", "1")
			if isDownFirst {
				tc.markDown(n2)
			}
			s := n1.slots.get(7)
			s.mu.Lock()
			ack := Ack{SlotEpoch: s.primary.slotEpoch(), Seq: s.log.last, Digest: s.log.tip, Full: true}
			s.mu.Unlock()
			n1.receive(n2.self, ack)
			if !isDownFirst {
				tc.markDown(n2)
			}
			s.waitFor(t, "the primary to learn that the replica has left", func() bool { return len(s.config.ISR) == 1 })
			n1.put(t, 7, "a", "2")
		}
		f(false)
		f(true)
	})
}

// A replica whose disk is full follows a primary only if it is in sync. If it joined, the slot would take no writes.
func TestFullDiskFollowsOnlyInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		tc.want(7, "n1")
		n1.put(t, 7, "a", "1")
		s := n2.slots.get(7)
		f := func(name string, epoch api.Epoch, want bool, isr ...api.Replica) {
			t.Helper()
			n2.disk.full.Store(true) // maintenance will find that it is not
			n2.receive(n1.self, Start{SlotEpoch: SlotEpoch{7, epoch}, Primary: n1.self, ISR: isr})
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.follower.logsAgree != want {
				t.Errorf("%s: logsAgree is %v, want %v", name, s.follower.logsAgree, want)
			}
		}
		f("not in sync", 100, false, n1.self)
		f("in sync", 101, true, n1.self, n2.self)
	})
}

// A replica whose disk becomes full while it catches up is blocked, and operators see why. The slot continues to take writes.
func TestFullDiskBlocksReplicaThatCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 1)[0]
		tc.want(7, "n1")
		n1.put(t, 7, "a", "1")
		s, to := n1.slots.get(7), api.Replica{Node: "n9", Store: storeID("n9")}
		s.mu.Lock()
		s.primary.replicas.get(to)
		tip, epoch := s.log.tip, s.primary.epoch
		s.mu.Unlock()
		n1.receive(to, Started{SlotEpoch: SlotEpoch{7, epoch}, Last: 1, Digest: tip})
		n1.receive(to, Ack{SlotEpoch: SlotEpoch{7, epoch}, Seq: 1, Digest: tip, Full: true})
		n1.put(t, 7, "a", "2")
		tc.want(7, "n1", "n9")
		s.mu.Lock()
		defer s.mu.Unlock()
		if status := s.primary.replicaStatus(to, time.Now()); !status.Blocked {
			t.Errorf("a replica with a full disk is not blocked: %+v", status)
		}
		if why := s.primary.blockedReason(s.primary.replicas[to], time.Now()); why != diskNearlyFull {
			t.Errorf("the reason is %q, want %q", why, diskNearlyFull)
		}
	})
}

// A slot borrows a part of the reserve, and none below its floor. Only there does the primary give the slot away.
func TestBorrowingHasLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := startReplicas(t, 2)
		n1, s := nodes[0], nodes[0].slots.get(7)
		time.Sleep(2 * maintenanceInterval)
		synctest.Wait() // maintenance would find that the disk is not full
		s.mu.Lock()
		defer s.mu.Unlock()
		op := &slotOp{slot: s, primary: s.primary}
		n1.disk.reserve = 100 * borrowShare
		f := func(isFull, isLow bool, size int, want api.Code) {
			t.Helper()
			n1.disk.full.Store(isFull)
			n1.disk.low.Store(isLow)
			err := op.admit(fulldisk.Borrowing(t.Context()), size)
			if _, yields := s.primary.yieldTo(); api.CodeOf(err) != want || yields != isLow {
				t.Errorf("full: %t, low: %t, %d bytes: %v, yields: %t", isFull, isLow, size, err, yields)
			}
		}
		f(true, true, 1, api.CodeStorageFull)
		f(true, false, 100, "")
		f(true, false, 1, api.CodeStorageFull)
		f(false, false, 1000, "")
		f(true, false, 100, "")
	})
}

// The slots of a node borrow from one share, which returns without a further write.
func TestSlotsBorrowTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, nodes := startReplicas(t, 3)
		n1 := nodes[0]
		synctest.Wait()
		n1.disk.reserve = 200 * borrowShare
		f := func(number api.Slot, size int64, want bool) {
			t.Helper()
			s := n1.slots.get(number)
			s.mu.Lock()
			defer s.mu.Unlock()
			if got := s.borrow(size); got != want {
				t.Errorf("slot %d borrows %d bytes: %t", number, size, got)
			}
		}
		f(7, 60, true)
		f(8, 41, false)
		f(8, 40, true)
		synctest.Wait()
		time.Sleep(2 * maintenanceInterval)
		f(8, 100, true)
	})
}

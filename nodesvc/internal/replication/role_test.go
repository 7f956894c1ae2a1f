package replication

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// blockedDrop is a call of the service's Drop that does not return until end is closed.
type blockedDrop struct{ began, end chan struct{} }

// blockNextDrop blocks the service's next call of Drop.
func (m *mapService) blockNextDrop() blockedDrop {
	drop := blockedDrop{make(chan struct{}), make(chan struct{})}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.onDrop = func() {
		m.mu.Lock()
		m.onDrop = nil
		m.mu.Unlock()
		close(drop.began)
		<-drop.end
	}
	return drop
}

// waitFor waits until a condition on the slot holds. The slot is locked while it is checked.
func (s *slot) waitFor(t *testing.T, what string, holds func() bool) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Log(s.dump())
		}
	}()
	wait.For(t, what, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return holds()
	})
}

// checkPrimaryAfterDrop makes a node primary of slot 7 while its service is in Drop for the slot. It checks that the node
// becomes primary only after Drop has returned.
func checkPrimaryAfterDrop(t *testing.T, tc *testCluster, n *testNode, drop blockedDrop) {
	t.Helper()
	select {
	case <-drop.began:
	case <-time.After(wait.Limit):
		t.Fatalf("Drop is not called: %s", n.slots.get(7).dump())
	}
	tc.force(7, n.self)
	s := n.slots.get(7)
	s.waitFor(t, "the new configuration", func() bool { return s.config.Primary == n.self })
	s.mu.Lock()
	isPrimary := s.primary != nil
	s.mu.Unlock()
	if status := n.SlotStatus(7); isPrimary || status.State != ServingSoon {
		t.Errorf("primary during Drop: %v, status %+v", isPrimary, status)
	}
	close(drop.end)
	n.awaitServing(t, 7)
}

// A node is made primary while it deletes its state of the slot. It starts with no state, not with what is left.
func TestBecomesPrimaryAfterDeletingState(t *testing.T) {
	tc := newTestCluster(t, 1)
	defer tc.stopAll()
	n1 := startNodes(tc, 2)[0]
	tc.want(7, "n1")
	n1.put(t, 7, "a", "1")
	drop := n1.service.blockNextDrop()
	tc.want(7, "n2")
	checkPrimaryAfterDrop(t, tc, n1, drop)
	n1.get(t, 7, "a", "")
	n1.put(t, 7, "b", "2")
	n1.get(t, 7, "b", "2")
	if records, err := n1.log.Read(7, 1, 1<<10); err != nil || len(records) != 1 {
		t.Errorf("the log has %d records, want 1: %v", len(records), err)
	}
}

// A node is made primary while it replaces its state of the slot by a copy. It starts with the complete copy.
func TestBecomesPrimaryAfterRestoringCopy(t *testing.T) {
	tc := newTestCluster(t, 1)
	tc.withoutLog = true
	defer tc.stopAll()
	nodes := startNodes(tc, 2)
	n1, n2 := nodes[0], nodes[1]
	tc.want(7, "n1")
	if _, err := n1.service.Apply(7, []byte("a=1")); err != nil {
		t.Fatal(err)
	}
	drop := n2.service.blockNextDrop()
	tc.want(7, "n2")
	checkPrimaryAfterDrop(t, tc, n2, drop)
	n2.get(t, 7, "a", "1")
}

// A node is made primary again after the deletion of its state was scheduled and before it has begun. It keeps the state.
func TestBecomingPrimaryCancelsScheduledDeletion(t *testing.T) {
	tc := newTestCluster(t, 1)
	defer tc.stopAll()
	n1 := startNodes(tc, 1)[0]
	tc.want(7, "n1")
	n1.put(t, 7, "a", "1")
	s := n1.slots.get(7)
	s.applier.mu.Lock() // the deletion waits for this lock
	tc.force(7, api.Replica{Node: "n2", Store: storeID("n2")})
	s.waitFor(t, "the deletion to be scheduled", func() bool { return s.follower.work == workDeleting })
	tc.force(7, n1.self)
	s.waitFor(t, "the new configuration", func() bool { return s.config.Primary == n1.self })
	s.applier.mu.Unlock()
	n1.get(t, 7, "a", "1")
}

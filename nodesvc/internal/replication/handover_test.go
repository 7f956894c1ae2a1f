package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// A replica that has not answered Start ignores a Seal, and requests would wait. So the slot is not handed to it before.
func TestHandoverWaitsForStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1].self
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		s := n1.slots.get(7)
		handsOver := func(started bool) bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			r, now := s.primary.replicas.get(n2), time.Now()
			defer func(before bool) { r.started = before; s.primary.endHandover() }(r.started)
			r.started, r.startSentAt = started, now
			s.primary.execute(ownership.Step[api.Replica]{Action: ownership.Handover, Member: n2}, now)
			return s.primary.handover != nil
		}
		if handsOver(false) {
			t.Error("the slot is handed to a replica that has not answered Start")
		}
		if !handsOver(true) {
			t.Error("the slot is not handed over")
		}
		tc.want(7, "n2", "n1")
		nodes[1].get(t, 7, "a", "1")
	})
}

// A node that stops waits for a replica that is back and about to answer Start. Otherwise it would end with slots that it has not
// handed over.
func TestStoppingNodeWaitsForStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1].self
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		s := n1.slots.get(7)
		s.mu.Lock()
		s.primary.replicas.get(n2).started = false
		_, found := s.primary.pickSuccessor()
		expected := s.primary.expectsSuccessor(time.Now())
		s.mu.Unlock()
		if found || !expected {
			t.Errorf("a successor was found: %v; one is expected: %v", found, expected)
		}
	})
}

// What a held slot still has to write is written, although a handover has begun that waits for the hold.
func TestUpdateWithinHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		var after context.Context
		err := n1.Hold(t.Context(), 7, func(held context.Context) {
			after = held
			tc.want(7, "n2", "n1")
			for status := n1.SlotStatus(7); status.State == Serving; status = n1.SlotStatus(7) {
				<-status.Changed
			}
			if !n1.Holds(held, 7) || n1.Holds(held, 8) || n1.Holds(t.Context(), 7) {
				t.Error("Holds does not tell whose context it is")
			}
			ctx, cancel := context.WithTimeout(held, 100*time.Millisecond) // less than the handover is tried for
			defer cancel()
			if _, err := n1.Update(ctx, 7, []byte("b"), func() ([]byte, error) { return []byte("b=2"), nil }); err != nil {
				t.Errorf("Update within the hold: %v", err)
			}
			if err := n1.Read(ctx, 7, func() error { return nil }, false); err != nil {
				t.Errorf("Read within the hold: %v", err)
			}
			joined, cancelJoined := context.WithTimeout(Join(t.Context()), 100*time.Millisecond)
			defer cancelJoined()
			if _, err := n1.Update(joined, 7, []byte("c"), func() ([]byte, error) { return []byte("c=3"), nil }); err != nil {
				t.Errorf("Update that joins the hold: %v", err)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		tc.await(7, "the move", func(c api.SlotConfig) bool { return c.Primary == "n2" })
		n2.get(t, 7, "b", "2")
		n2.get(t, 7, "c", "3")
		if _, err := n1.Update(Join(t.Context()), 7, []byte("b"), func() ([]byte, error) { return []byte("b=3"), nil }); api.CodeOf(err) != api.CodeNotOwner {
			t.Errorf("Update that has nothing to join returned %v", err)
		}
		if n1.Holds(after, 7) {
			t.Error("the slot is held after Hold has returned")
		}
		if _, err := n1.Update(after, 7, []byte("b"), func() ([]byte, error) { return []byte("b=3"), nil }); api.CodeOf(err) != api.CodeNotOwner {
			t.Errorf("Update after the move returned %v", err)
		}
	})
}

// What only waits for the handover does not make a slot busy, but the handover waits for it.
func TestIdleHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1 := nodes[0]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		err := n1.HoldIdle(t.Context(), 7, func(held context.Context) {
			s := n1.slots.get(7)
			s.mu.Lock()
			if s.primary.isInUse() || !s.isQuiet(time.Now().Add(time.Hour), 0) {
				t.Error("the slot counts as in use")
			}
			s.mu.Unlock()
			tc.want(7, "n2", "n1")
			for status := n1.SlotStatus(7); status.State == Serving; status = n1.SlotStatus(7) {
				<-status.Changed
			}
			if _, err := n1.Update(held, 7, []byte("b"), func() ([]byte, error) { return []byte("b=2"), nil }); err != nil {
				t.Errorf("Update before the handover: %v", err)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		tc.await(7, "the move", func(c api.SlotConfig) bool { return c.Primary == "n2" })
		nodes[1].get(t, 7, "b", "2")
	})
}

package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// Handovers give notice to the delays of all slots at once, and wait for them. In the meantime requests are served, and a new delay waits
// for the next primary.
func TestHandoverWaitsForDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		delays := make(map[api.Slot]*HandoverDelay)
		for slot := range api.Slot(8) {
			tc.want(slot, "n1", "n2")
			n1.put(t, slot, "a", "1")
			delay, err := n1.DelayHandover(t.Context(), slot)
			if err != nil {
				t.Fatal(err)
			}
			delays[slot] = delay.Extend()
			delay.End()
			delay.End()
			tc.want(slot, "n2", "n1")
		}
		for _, delay := range delays {
			<-delay.Notice()
		}
		late := make(chan error)
		go func() {
			_, err := n1.DelayHandover(t.Context(), 7)
			late <- err
		}()
		select {
		case <-n1.SlotStatus(7).Changed:
			t.Error("the handover has begun")
		case <-time.After(2 * DrainTimeoutDefault):
		}
		for slot, delay := range delays {
			n1.put(t, slot, "a", "2")
			delay.End()
		}
		if err := <-late; api.CodeOf(err) != api.CodeNotOwner {
			t.Errorf("a delay after the notice: %v", err)
		}
		tc.await(7, "the move", func(c api.SlotConfig) bool { return c.Primary == "n2" })
		n2.get(t, 7, "a", "2")
	})
}

// If the slot stays after all, delays begin again.
func TestDelayAfterCancelledMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 2)[0]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		first, err := n1.DelayHandover(t.Context(), 7)
		if err != nil {
			t.Fatal(err)
		}
		defer first.End()
		tc.want(7, "n2", "n1")
		<-first.Notice()
		tc.want(7, "n1", "n2")
		second, err := n1.DelayHandover(t.Context(), 7)
		if err != nil {
			t.Fatal(err)
		}
		defer second.End()
		select {
		case <-second.Notice():
			t.Error("a new delay has the notice of the cancelled move")
		default:
		}
	})
}

// A delay that never ends keeps neither a slot from moving, nor a node from stopping in time.
func TestDelaysAreNotAwaitedWithoutEnd(t *testing.T) {
	f := func(stopWithin, want time.Duration) {
		t.Helper()
		p, begun := &primary{engine: new(Engine)}, time.Now()
		if stopWithin > 0 {
			ctx, cancel := context.WithDeadline(t.Context(), begun.Add(stopWithin))
			defer cancel()
			p.engine.delayLimit.set(ctx)
		}
		p.delays.begin()
		awaits := func(now time.Time) bool { return p.delays.areAwaited(now, &p.engine.delayLimit) }
		if !awaits(begun) || !awaits(begun.Add(want-time.Second)) || awaits(begun.Add(want+10*time.Second)) {
			t.Errorf("with %v to stop, the handover does not wait for %v", stopWithin, want)
		}
	}
	f(0, HandoverDelayMax)
	f(45*time.Second, 30*time.Second)
}

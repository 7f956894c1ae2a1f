package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// A handover waits for an alarm that is being sent. In the meantime requests are served, and no other alarm begins.
func TestHandoverWaitsForAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		held := n1.HoldForAlarm(t.Context(), 7, func(context.Context) {
			tc.want(7, "n2", "n1")
			wait.For(t, "other alarms to be stopped", func() bool { return !n1.MaySendAlarms(7) })
			select {
			case <-n1.SlotStatus(7).Changed:
				t.Error("the handover has begun")
			case <-time.After(2 * DrainTimeoutDefault):
			}
			n1.put(t, 7, "a", "2")
		})
		if !held {
			t.Fatal("the primary may send no alarm")
		}
		tc.await(7, "the move", func(c api.SlotConfig) bool { return c.Primary == "n2" })
		n2.get(t, 7, "a", "2")
		if n1.HoldForAlarm(t.Context(), 7, func(context.Context) {}) {
			t.Error("the former primary may send an alarm")
		}
	})
}

// An alarm that never ends keeps neither a slot from moving, nor a node from stopping.
func TestAlarmsAreNotAwaitedWithoutEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 2)[0]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		f := func(leaving bool, want time.Duration) {
			t.Helper()
			s := n1.slots.get(7)
			s.mu.Lock()
			defer s.mu.Unlock()
			n1.leaving.Store(leaving)
			begun, waited := time.Now(), time.Duration(0)
			s.primary.alarms = alarmHolds{began: []time.Time{begun.Add(-time.Second), begun}}
			defer func() { n1.leaving.Store(false); s.primary.alarms = alarmHolds{} }()
			for waited < time.Hour && s.primary.awaitsAlarms(begun.Add(waited)) {
				waited += reconcileInterval
			}
			if waited != want {
				t.Errorf("the handover has waited for %v, want %v", waited, want)
			}
		}
		f(false, alarmAwaitedMax)
		f(true, leavingAlarmAwaitedMax)
	})
}

// A slot whose alarms are stopped gets the next place for a handover, and they stay stopped until then.
func TestStoppedAlarmsComeFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1].self
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		s, limiter := n1.slots.get(7), n1.limits.handovers
		s.mu.Lock()
		defer s.mu.Unlock()
		p, now := s.primary, time.Now().Add(time.Hour) // so that nothing ends while the test runs
		defer p.endHandover()
		p.alarms.began = []time.Time{now}
		p.startHandover(n2, now)
		p.alarms.began = nil

		limiter.mu.Lock()
		limiter.taken = limiter.max
		limiter.mu.Unlock()
		for range 100 {
			now = now.Add(reconcileInterval)
			p.startHandover(n2, now)
		}
		limiter.mu.Lock()
		if p.handover != nil || !s.hasStoppedAlarms(now) || limiter.reservedUntil.IsZero() {
			t.Errorf("without a place: handover %+v, alarms %+v, places reserved until %v", p.handover, p.alarms, limiter.reservedUntil)
		}
		limiter.taken, limiter.reservedUntil = 0, now
		limiter.mu.Unlock()

		other := n1.slots.get(8)
		other.mu.Lock()
		if limiter.acquire(other) != nil {
			t.Error("another slot has got the place")
		}
		other.mu.Unlock()
		if p.startHandover(n2, now); p.handover == nil {
			t.Error("the slot has not got the place")
		}
	})
}

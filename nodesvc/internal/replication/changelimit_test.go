package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// newTestLimiter returns a limiter with some places, and an engine without slots and without requests for it.
func newTestLimiter(places int) *changeLimiter {
	limiter := newChangeLimiter(&Engine{reconciles: newReconcileQueue()}, newChangePace())
	limiter.max = places
	return limiter
}

// Slots beyond the limit wait. When a change ends, one of them is reconciled and gets its place.
func TestChangeLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := newTestLimiter(2)
		release := limiter.acquire(busySlot())
		if release == nil || limiter.acquire(busySlot()) == nil {
			t.Fatal("want two places")
		}
		third := busySlot()
		if limiter.acquire(third) != nil || !third.awaitsPlace {
			t.Fatal("a third slot changes")
		}
		time.Sleep(time.Second / rateMax)
		release()
		if !limiter.engine.reconciles.drain(false)[third] || limiter.acquire(third) == nil {
			t.Error("there is a place, and the slot that waits for it cannot have it")
		}
	})
}

// Beside requests, slots begin to change one after the other, at the rate of the pace. Those that wait are reconciled in time.
func TestChangesBeginAtIntervals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := newTestLimiter(changesMax)
		limiter.pace.idle.Store(false)
		start, changed := time.Now(), 0
		for range rateMin {
			if limiter.acquire(busySlot()) != nil {
				changed++
			}
		}
		if changed > 1 {
			t.Errorf("%d slots change at once", changed)
		}
		for changed < rateMin {
			time.Sleep(wakeInterval)
			for s := range limiter.engine.reconciles.drain(false) {
				if limiter.acquire(s) != nil {
					changed++
				}
			}
		}
		if took := time.Since(start); took < 950*time.Millisecond || took > 1100*time.Millisecond {
			t.Errorf("%d slots changed in %v, want about a second", changed, took)
		}
	})
}

// A node that stops does not wait for the pace.
func TestChangeLimiterOnStoppingNode(t *testing.T) {
	limiter := newTestLimiter(changesMax)
	limiter.waitsForQuiet = true
	limiter.pace.idle.Store(false)
	limiter.engine.leaving.Store(true)
	for i := range leavingChangesMin {
		if limiter.acquire(busySlot()) == nil {
			t.Fatalf("%d slots change at a time", i)
		}
	}
}

// Requests wait while a slot is handed over. So quiet slots are handed over together, and busy ones singly, unless too many
// requests have been slow.
func TestQuietSlotsAreHandedOverTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := newTestLimiter(10)
		limiter.waitsForQuiet = true
		release := limiter.acquire(busySlot())
		if release == nil || limiter.acquire(busySlot()) != nil {
			t.Error("busy slots do not change singly")
		}
		for i := range 9 {
			time.Sleep(time.Second / rateMax)
			if limiter.acquire(&slot{}) == nil {
				t.Fatalf("%d quiet slots change at a time", i)
			}
		}
		release()
		limiter.pace.exceeded = true
		time.Sleep(time.Second / rateMax)
		if limiter.acquire(busySlot()) != nil {
			t.Error("a busy slot changes although too many requests have been slow")
		}
		if limiter.acquire(&slot{}) == nil {
			t.Error("a quiet slot waits although there is a place")
		}
	})
}

// A busy slot that waits can change once it is quiet.
func TestBusySlotBecomesQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := newTestLimiter(10)
		limiter.waitsForQuiet = true
		limiter.acquire(busySlot())
		s := busySlot()
		if limiter.acquire(s) != nil {
			t.Fatal("two busy slots change")
		}
		time.Sleep(quietMin + 1)
		limiter.wakeSome()
		if !limiter.engine.reconciles.drain(false)[s] || limiter.acquire(s) == nil {
			t.Error("the slot is quiet, and waits")
		}
	})
}

// The longer handovers take, the longer a slot must have had no request to be quiet.
func TestQuietDependsOnHandoverTime(t *testing.T) {
	s, now := busySlot(), time.Now()
	s.primary.lastOpEnded = now.Add(-time.Second)
	for handoverTime, want := range map[time.Duration]bool{0: true, 90 * time.Millisecond: true, 110 * time.Millisecond: false} {
		if got := s.isQuiet(now, handoverTime); got != want {
			t.Errorf("handovers take %v, the last request ended 1 s ago: quiet: %v", handoverTime, got)
		}
	}
	s.primary.opsInProgress = 1
	if s.isQuiet(now.Add(time.Hour), 0) {
		t.Error("a slot with a request is quiet")
	}
}

// busySlot returns a slot with a recent request.
func busySlot() *slot { return &slot{primary: &primary{lastOpEnded: time.Now()}} }

// slotWithoutPlaces returns a slot that is served by a node on which no slot that only moves may change.
func slotWithoutPlaces(t *testing.T, replicas int) *slot {
	tc := newTestCluster(t, replicas)
	t.Cleanup(tc.stopAll)
	n1 := startNodes(tc, 1)[0]
	tc.want(7, "n1")
	n1.put(t, 7, "a", "1")
	for _, limiter := range []*changeLimiter{n1.limits.joins, n1.limits.removals} {
		limiter.mu.Lock()
		limiter.max = 1
		limiter.mu.Unlock()
		limiter.acquire(&slot{})
	}
	return n1.slots.get(7)
}

// proposesAtOnce has the primary carry out a step, and reports whether it made its proposal without waiting for a place.
func (s *slot) proposesAtOnce(step ownership.Step[api.Replica]) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	step.Action, step.ISR = ownership.Propose, s.config.ISR
	s.primary.execute(step, time.Now())
	return s.isProposing
}

// Commits wait for a replica that is joining or silent. If it fails, removing it must not wait for changes of other slots.
func TestRemovalOfFailedReplicaIsNotLimited(t *testing.T) {
	if slotWithoutPlaces(t, 1).proposesAtOnce(ownership.Step[api.Replica]{Kind: ownership.Shrink}) {
		t.Error("the removal of a replica that is not wanted does not wait for a place")
	}
	if !slotWithoutPlaces(t, 1).proposesAtOnce(ownership.Step[api.Replica]{Kind: ownership.Shrink, Silent: true}) {
		t.Error("the removal of a silent replica waits for a place")
	}
	if !slotWithoutPlaces(t, 1).proposesAtOnce(ownership.Step[api.Replica]{Kind: ownership.Abort}) {
		t.Error("an abort waits for a place")
	}
}

// A slot that lacks a replica does not wait for slots that only move.
func TestRepairDoesNotWaitForMoves(t *testing.T) {
	for replicas, want := range map[int]bool{1: false, 2: true} {
		s := slotWithoutPlaces(t, replicas)
		s.mu.Lock()
		if got := s.primary.takeJoinPlace(); got != want {
			t.Errorf("a slot with one replica of %d: a replica can be added at once: %v", replicas, got)
		}
		s.mu.Unlock()
	}
}

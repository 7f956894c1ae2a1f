package replication

import (
	"context"
	"sync"
	"time"
)

// reconcileInterval is how often a slot is reconciled that is not as it should be yet.
const reconcileInterval = 50 * time.Millisecond

// reconcileQueue holds the slots to be reconciled: now, or at the next tick.
type reconcileQueue struct {
	mu    sync.Mutex
	now   map[*slot]bool
	later map[*slot]bool
	wake  chan struct{} // holds one
}

func newReconcileQueue() *reconcileQueue {
	return &reconcileQueue{now: make(map[*slot]bool), later: make(map[*slot]bool), wake: make(chan struct{}, 1)}
}

func (q *reconcileQueue) add(s *slot) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.now[s] = true
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *reconcileQueue) addLater(s *slot) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.later[s] = true
}

// drain removes and returns the slots to be reconciled, at a tick with those that were added for later.
func (q *reconcileQueue) drain(tick bool) map[*slot]bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	due := q.now
	q.now = make(map[*slot]bool)
	if tick {
		for s := range q.later {
			due[s] = true
		}
		q.later = make(map[*slot]bool)
	}
	return due
}

// run brings slots to the nodes where they are wanted, one step at a time, until the engine closes. It ticks only while slots
// change.
func (q *reconcileQueue) run(ctx context.Context, onTick func()) {
	var tick <-chan time.Time
	for {
		ticked := false
		select {
		case <-ctx.Done():
			return
		case <-tick:
			ticked, tick = true, nil
			onTick()
		case <-q.wake:
		}
		now, due := time.Now(), q.drain(ticked)
		for s := range due {
			if s.reconcile(now) {
				q.addLater(s)
			}
		}
		if tick == nil && len(due) > 0 {
			tick = time.After(reconcileInterval)
		}
	}
}

// isUnfinished reports whether maintenanceLoop is to reconcile the slot. What a primary waits for can pass without an event of the
// slot: the slot becomes idle, or a replica's node answers a question about other slots. A slot that waits for a place has its own queue.
func (s *slot) isUnfinished() bool {
	isMisplaced := s.primary != nil && !s.isAsWanted() && !s.awaitsPlace
	return isMisplaced || s.staysInUse
}

// reconcile takes the slot's next step. It reports whether to call it again soon.
func (s *slot) reconcile(now time.Time) (again bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaitsPlace, s.staysInUse = false, false
	switch {
	case s.engine.options.Control == nil || s.recovering:
		return false
	case s.primary == nil:
		return s.follower.reconcile()
	case s.isProposing: // its end will schedule the slot
		return false
	}
	return s.primary.reconcile(now)
}

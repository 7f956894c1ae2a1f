package transfer

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// ErrTooManyWaiting says that no more callers may wait for a Semaphore.
var ErrTooManyWaiting = errors.New("too many copies are waiting")

// Semaphore limits how many copies run at a time, and how many wait.
type Semaphore struct {
	waitingMax int

	mu      sync.Mutex
	free    int
	waiting []*waiter // in the order of their calls
}

type waiter struct {
	rank     func() int
	admitted chan struct{}
}

// NewSemaphore returns a Semaphore for runningMax copies, while at most waitingMax more wait.
func NewSemaphore(runningMax, waitingMax int) *Semaphore {
	return &Semaphore{free: runningMax, waitingMax: waitingMax}
}

// Acquire is AcquireRanked with rank 0.
func (s *Semaphore) Acquire(ctx context.Context) (release func(), err error) {
	return s.AcquireRanked(ctx, func() int { return 0 })
}

// AcquireRanked waits until a copy may run, or until ctx ends. The caller calls release once, after the copy. A free place goes to the
// copy that has the lowest rank then, and among equals to the first. rank must not block.
func (s *Semaphore) AcquireRanked(ctx context.Context, rank func() int) (release func(), err error) {
	w := &waiter{rank: rank, admitted: make(chan struct{})}
	if err := s.enqueue(w); err != nil {
		return nil, err
	}
	select {
	case <-w.admitted:
		return s.release, nil
	case <-ctx.Done():
	}
	if !s.dequeue(w) {
		s.release()
	}
	return nil, ctx.Err()
}

func (s *Semaphore) enqueue(w *waiter) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.free > 0:
		s.free--
		close(w.admitted)
	case len(s.waiting) >= s.waitingMax:
		return ErrTooManyWaiting
	default:
		s.waiting = append(s.waiting, w)
	}
	return nil
}

// dequeue returns false if the waiter has got a place.
func (s *Semaphore) dequeue(w *waiter) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.waiting, w)
	if i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
	}
	return i >= 0
}

func (s *Semaphore) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) == 0 {
		s.free++
		return
	}
	var next *waiter
	next, s.waiting = TakeLowest(s.waiting, func(w *waiter) int { return w.rank() })
	close(next.admitted)
}

// TakeLowest removes the first element with the lowest rank from a queue, which is not empty.
func TakeLowest[E any](queue []E, rank func(E) int) (taken E, rest []E) {
	at, lowest := 0, rank(queue[0])
	for i := 1; i < len(queue); i++ {
		if r := rank(queue[i]); r < lowest {
			at, lowest = i, r
		}
	}
	taken = queue[at]
	return taken, slices.Delete(queue, at, at+1)
}

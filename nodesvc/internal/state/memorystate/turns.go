package memorystate

import (
	"context"
	"slices"
	"sync"
)

// turns decides which requests of a key run: one alone, or several that are safe. They begin in the order in which they arrive.
type turns struct {
	mu      sync.Mutex
	running int // -1: one that runs alone
	waiting []*turn
}

type turn struct {
	alone bool
	begun chan struct{}
}

// begin waits until the request may run. It returns the error of ctx if that ends before.
func (t *turns) begin(ctx context.Context, alone bool) error {
	t.mu.Lock()
	next := &turn{alone, make(chan struct{})}
	t.waiting = append(t.waiting, next)
	t.beginNext()
	t.mu.Unlock()
	select {
	case <-next.begun:
		return nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(t.waiting, next)
	if i < 0 {
		return nil // it has begun meanwhile
	}
	t.waiting = slices.Delete(t.waiting, i, i+1)
	t.beginNext()
	return ctx.Err()
}

// end ends a request that has begun.
func (t *turns) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running = max(t.running-1, 0)
	t.beginNext()
}

// hasWaiting reports whether a request waits for its turn.
func (t *turns) hasWaiting() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.waiting) > 0
}

func (t *turns) beginNext() {
	for len(t.waiting) > 0 {
		next := t.waiting[0]
		switch {
		case t.running < 0, next.alone && t.running > 0:
			return
		case next.alone:
			t.running = -1
		default:
			t.running++
		}
		t.waiting = t.waiting[1:]
		close(next.begun)
	}
}

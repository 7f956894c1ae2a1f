package keycreator

import (
	"context"
	"sync"
)

// turns lets one request at a time work on a name. Its zero value is ready for use.
type turns struct {
	mu    sync.Mutex
	taken map[string]chan struct{} // closed at the end of the turn
}

// take waits for the turn of a name, until ctx ends. The caller calls done.
func (t *turns) take(ctx context.Context, name string) (done func(), err error) {
	for {
		ended, isMine := t.try(name)
		if isMine {
			return func() { t.end(name) }, nil
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (t *turns) try(name string) (ended <-chan struct{}, isMine bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if other, isTaken := t.taken[name]; isTaken {
		return other, false
	}
	if t.taken == nil {
		t.taken = make(map[string]chan struct{})
	}
	t.taken[name] = make(chan struct{})
	return nil, true
}

func (t *turns) end(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.taken[name])
	delete(t.taken, name)
}

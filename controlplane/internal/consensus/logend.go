package consensus

import (
	"sync"
	"time"
)

// logEnd lets goroutines wait until the log has another entry.
type logEnd struct {
	mu      sync.Mutex
	index   uint64        // of the last entry that was stored
	changed chan struct{} // closed and replaced by set
}

func newLogEnd() *logEnd { return &logEnd{changed: make(chan struct{})} }

func (e *logEnd) set(index uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	close(e.changed)
	e.index, e.changed = index, make(chan struct{})
}

// isAfter reports whether an entry follows the one at index. If none does, the channel is closed when the log changes.
func (e *logEnd) isAfter(index uint64) (bool, <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.index > index, e.changed
}

// awaitAfter returns once an entry follows the one at index, or after a time.
func (e *logEnd) awaitAfter(index uint64, limit time.Duration) {
	hasMore, changed := e.isAfter(index)
	if hasMore {
		return
	}
	select {
	case <-changed:
	case <-time.After(limit):
	}
}

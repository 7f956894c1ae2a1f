package consensus

import (
	"reflect"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// calls are the calls of Raft that wait for a response. Close lets them finish before it stops Raft. Those that do not finish
// in time end when Raft does.
type calls struct {
	raftStopped chan struct{} // closed when Raft has stopped

	mu      sync.Mutex
	running int
	closing bool
	idle    chan struct{} // closed once closing is set and no call is running
}

func newCalls() *calls {
	return &calls{raftStopped: make(chan struct{}), idle: make(chan struct{})}
}

// begin counts a call until end. It returns ErrClosed if no more calls may begin.
func (c *calls) begin() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return ErrClosed
	}
	c.running++
	return nil
}

func (c *calls) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running--
	if c.closing && c.running == 0 {
		close(c.idle)
	}
}

// finish refuses new calls, and waits until the running ones have ended, at most for timeout. It is called once.
func (c *calls) finish(timeout time.Duration) {
	c.mu.Lock()
	c.closing = true
	if c.running == 0 {
		close(c.idle)
	}
	c.mu.Unlock()
	select {
	case <-c.idle:
	case <-time.After(timeout):
	}
}

// await waits for Raft's response. It returns raft.ErrRaftShutdown if Raft has stopped without one.
//
// Raft never responds to a proposal that was committed but not applied when Raft stopped. Its futures can end with a channel,
// ShutdownCh, but Raft 1.7.3 sets the channel only in some of them, and their types are not exported.
func (c *calls) await(future raft.Future) error {
	if value := reflect.ValueOf(future); value.Kind() == reflect.Pointer {
		if shutdown := value.Elem().FieldByName("ShutdownCh"); shutdown.IsValid() {
			shutdown.Set(reflect.ValueOf(c.raftStopped))
		}
	}
	return future.Error()
}

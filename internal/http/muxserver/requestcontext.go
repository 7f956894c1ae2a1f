package muxserver

import (
	"context"
	"io"
	"sync"
	"time"
)

// requestContext is the context of a request. Most handlers only look up values in it, so the context that can be cancelled is
// created when someone needs it.
type requestContext struct {
	base context.Context // of the connection

	key, value any // see Attach
	former     any // the value of the last request; nil: it is not used again

	mu          sync.Mutex
	cancellable context.Context // nil: it was not needed yet
	cancel      context.CancelFunc
	closer      io.Closer // what to close if the request is cancelled; nil: nothing
	ended       bool
}

// Attach adds a value without a new context and a copy of the request. It returns false if there is one already. It must be called
// before others use the context.
func (c *requestContext) Attach(key, value any) bool {
	if c.key != nil {
		return false
	}
	c.key, c.value = key, value
	return true
}

// Former returns the value that was attached to an earlier request, and is no longer used. It returns nil if there is none.
func (c *requestContext) Former() any { return c.former }

// reset prepares the context for another request. It returns false if someone may still use the former one.
func (c *requestContext) reset() bool {
	if c.cancellable != nil {
		return false
	}
	c.former, c.key, c.value, c.ended = c.value, nil, nil, false
	return true
}

// Deadline implements context.Context.
func (c *requestContext) Deadline() (time.Time, bool) { return c.base.Deadline() }

// Done implements context.Context.
func (c *requestContext) Done() <-chan struct{} { return c.create().Done() }

// Err implements context.Context.
func (c *requestContext) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.errLocked()
}

func (c *requestContext) errLocked() error {
	if c.ended {
		return context.Canceled
	}
	return c.base.Err()
}

// Value implements context.Context.
func (c *requestContext) Value(key any) any {
	if c.key != nil && key == c.key {
		return c.value
	}
	if _, isContexts := key.(*int); isContexts { // package context looks for the context whose children it can cancel
		return c.create().Value(key)
	}
	return c.base.Value(key)
}

// create returns the context that can be cancelled.
func (c *requestContext) create() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cancellable == nil {
		c.cancellable, c.cancel = context.WithCancel(c.base)
		if c.ended {
			c.cancel()
		}
	}
	return c.cancellable
}

// end cancels the context. What CloseOnCancel has set is closed if the response is incomplete.
func (c *requestContext) end(complete bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	if c.cancel != nil {
		c.cancel()
	}
	if c.closer != nil && !complete {
		_ = c.closer.Close()
	}
	c.closer = nil
}

// closeOnCancel sets what to close if the request is cancelled; nil: nothing. It returns an error if it has been cancelled already.
func (c *requestContext) closeOnCancel(closer io.Closer) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closer = closer
	return c.errLocked()
}

// Package lifecycle tells the parts of a node whether it still serves, and counts the requests that it must finish before it stops.
package lifecycle

import (
	"sync"

	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// Lifecycle tells the parts of a node whether it still serves. A node stops serving when it leaves or fails.
type Lifecycle struct {
	Gate     drainGate
	Draining chan struct{} // closed when the node stops serving: HoldSlot must end
	Failure  *sticky.Error
}

// New returns the Lifecycle of a node that serves.
func New() *Lifecycle {
	return &Lifecycle{Draining: make(chan struct{}), Failure: sticky.New()}
}

// Fail stops the node for good: it serves no more requests.
func (l *Lifecycle) Fail(err error) {
	l.Gate.Close()
	l.Failure.Set(err)
}

// drainGate counts the requests in progress. Once closed, it admits no more.
type drainGate struct {
	mu    sync.Mutex
	count int
	empty chan struct{} // nil while open; closed when the gate is closed and no request is left
}

// Add admits a request unless the gate is closed. For each request it admits, done must be called.
func (g *drainGate) Add() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.empty != nil {
		return false
	}
	g.count++
	return true
}

func (g *drainGate) Done() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.count--
	if g.count == 0 && g.empty != nil {
		close(g.empty)
	}
}

// Close closes the gate for good. The channel it returns is closed when the last request has ended.
func (g *drainGate) Close() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.empty == nil {
		g.empty = make(chan struct{})
		if g.count == 0 {
			close(g.empty)
		}
	}
	return g.empty
}

func (g *drainGate) IsClosed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.empty != nil
}

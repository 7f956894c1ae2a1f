package health

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/pace"
)

// canariesPerTTL is how often a node checks its disk within its TTL.
const canariesPerTTL = 4

// Canary writes to the store's disk at intervals and keeps the last result. A write that fails or takes too long
// makes the node unhealthy: a node with a hung disk must not appear alive.
type Canary struct {
	write   func() error // nil if there is no disk
	timeout time.Duration

	mu      sync.Mutex
	began   time.Time // start of the running write; zero between writes
	took    time.Duration
	failure error // result of the last write that returned
}

// NewCanary returns a Canary that is always healthy if write is nil.
func NewCanary(write func() error, timeout time.Duration) *Canary {
	return &Canary{write: write, timeout: timeout}
}

// Run writes until ctx ends. It cannot interrupt a write that hangs.
func (c *Canary) Run(ctx context.Context) {
	if c.write == nil {
		return
	}
	ticker := pace.NewTicker(c.timeout / canariesPerTTL)
	defer ticker.Stop()
	for ctx.Err() == nil {
		c.writeOnce()
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

func (c *Canary) writeOnce() {
	began := time.Now()
	c.mu.Lock()
	c.began = began
	c.mu.Unlock()

	err := c.write()

	c.mu.Lock()
	defer c.mu.Unlock()
	c.began, c.took, c.failure = time.Time{}, time.Since(began), err
}

// FailureReason returns why the disk does not count as healthy now, or "" if it does.
func (c *Canary) FailureReason(now time.Time) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.began.IsZero() && now.Sub(c.began) > c.timeout:
		return fmt.Sprintf("the store's canary write has taken %v", now.Sub(c.began).Round(100*time.Millisecond))
	case c.failure != nil:
		return fmt.Sprintf("the store's canary write failed: %v", c.failure)
	default:
		return ""
	}
}

// Duration returns how long the last write took, or how long the running one has taken if that is longer.
func (c *Canary) Duration(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.began.IsZero() {
		return max(c.took, now.Sub(c.began))
	}
	return c.took
}

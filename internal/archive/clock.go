package archive

import (
	"sync"
	"time"
)

// clockSpeedMax is how many times as fast as real time a steadyClock catches up.
const clockSpeedMax = 2

// steadyClock follows the wall clock, but neither leaps nor runs backwards. So a wrong clock cannot make the history expire at once.
type steadyClock struct {
	wall func() time.Time

	mu     sync.Mutex
	value  time.Time
	readAt time.Time // only its monotonic part counts
}

func newSteadyClock(start time.Time, wall func() time.Time) *steadyClock {
	return &steadyClock{wall: wall, value: start, readAt: time.Now()}
}

func (c *steadyClock) read() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	step := min(c.wall().Round(0).Sub(c.value), clockSpeedMax*now.Sub(c.readAt))
	c.value, c.readAt = c.value.Add(max(0, step)), now
	return c.value
}

//go:build linux

package hosts

import (
	"sync/atomic"
	"time"
)

// linkQueue is how long packets wait at most for a narrow link. With more, they are lost. Routers often have queues of
// this length.
const linkQueue = 500 * time.Millisecond

// link is one direction of a host's connection to the network.
type link struct {
	rate   atomic.Int64 // bytes per second; 0: no limit
	passed atomic.Int64 // bytes since it was limited
	free   time.Time    // when all packets so far have passed
}

// pass returns when a packet that arrives at the link has passed it. passed is false if the packet is lost.
func (l *link) pass(arrives time.Time, size int) (at time.Time, passed bool) {
	rate := l.rate.Load()
	if rate == 0 {
		return arrives, true
	}
	if l.free.Before(arrives) {
		l.free = arrives
	}
	if l.free.Sub(arrives) > linkQueue {
		return at, false
	}
	l.passed.Add(int64(size))
	l.free = l.free.Add(time.Duration(size) * time.Second / time.Duration(rate))
	return l.free, true
}

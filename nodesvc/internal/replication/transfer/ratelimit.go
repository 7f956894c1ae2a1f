package transfer

import (
	"context"
	"sync"
	"time"
)

// Default rates of copies, in bytes per second.
const (
	RateOutDefault = 100_000_000
	RateInDefault  = 300_000_000
)

// burst is how much may be sent at once after a pause: as many bytes as the present rate allows in this time.
const burst = 20 * time.Millisecond

// AdjustRate halves the rate when the latency of requests has doubled. Otherwise it adds a twentieth of the full rate.
const (
	rateShareMin  = 16                   // the rate is at least the full one divided by this
	recoverySteps = 20                   // calls from a rate of 0 to the full one
	noticeable    = 2 * time.Millisecond // lower latencies do not reduce the rate: they vary by chance
	baselineSteps = 64                   // each call moves the usual latency by 1/64 of the difference to the present one
	idleSteps     = 8                    // the same while nothing is copied: by 1/8
)

// RateLimiter limits how many bytes per second its callers send together. They are served in the order of their calls.
type RateLimiter struct {
	mu    sync.Mutex
	full  float64       // bytes per second; 0: no limit
	rate  float64       // the present one
	free  time.Time     // when all reserved bytes are sent
	usual time.Duration // usual p99 latency of requests; 0: not known
}

// NewRateLimiter returns a RateLimiter for rate bytes per second; 0: no limit.
func NewRateLimiter(rate uint64) *RateLimiter {
	return &RateLimiter{full: float64(rate), rate: float64(rate)}
}

// Wait waits until size bytes may be sent, or ctx ends.
func (l *RateLimiter) Wait(ctx context.Context, size int) error {
	delay := l.Reserve(size)
	if delay <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Reserve reserves size bytes, and returns after which delay they may be sent.
func (l *RateLimiter) Reserve(size int) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.full == 0 {
		return 0
	}
	now := time.Now()
	if earliest := now.Add(-burst); l.free.Before(earliest) {
		l.free = earliest
	}
	l.free = l.free.Add(time.Duration(float64(size) / l.rate * float64(time.Second)))
	return l.free.Sub(now)
}

// AdjustRate adapts the rate to the latency of requests. It is called about once a second, with the p99 latency since the last call,
// 0 if there were no requests, and whether anything was copied since then.
func (l *RateLimiter) AdjustRate(p99 time.Duration, copying bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !copying {
		l.rate = l.full
		l.learnBaseline(p99)
		return
	}
	if p99 >= noticeable && l.usual > 0 && p99 >= 2*l.usual {
		l.rate = max(l.rate/2, l.full/rateShareMin)
	} else {
		l.rate = min(l.rate+l.full/recoverySteps, l.full)
	}
	switch {
	case p99 == 0:
	case l.usual == 0 || p99 < l.usual:
		l.usual = p99
	default:
		l.usual += (p99 - l.usual) / baselineSteps
	}
}

// learnBaseline adapts the usual latency while nothing is copied: copies are not the cause if it has increased.
func (l *RateLimiter) learnBaseline(p99 time.Duration) {
	switch {
	case p99 == 0:
	case l.usual == 0:
		l.usual = p99
	default:
		l.usual += (p99 - l.usual) / idleSteps
	}
}

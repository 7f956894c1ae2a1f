package replication

import (
	"sync"
	"sync/atomic"
	"time"
)

// Changes of slots may make one request in a hundred slow, so that the p99 latency at most doubles.
const (
	slowShare      = 0.01
	slowFactor     = 2                    // times the usual p99 latency: such a request is slow
	noticeable     = 2 * time.Millisecond // faster requests are never slow: they vary by chance
	slowAllowed    = 1                    // slow requests that each paceInterval may have, however few requests there are
	baselineShares = 8                    // each second without changes raises the usual latency by an eighth of the difference
)

// How many slots may begin to change in a second, for each kind of change. Slots that change at regular intervals disturb requests
// less than as many that change together.
const (
	rateMin = 70 // also at the beginning: three nodes then move a thousand slots in some five seconds, whatever requests do
	rateMax = 5000

	paceInterval = 5 * reconcileInterval // how often the rate is adjusted
	fastGrowth   = 1.25                  // of the rate, in a paceInterval in which requests were fast enough
	slowGrowth   = 1.05                  // the same, after the rate has been too high
)

// changePace says how many slots may begin to change in a second: as many as possible without making requests much slower than
// usual.
type changePace struct {
	changed   atomic.Bool  // a slot has changed since the last call of learn
	limited   atomic.Bool  // a slot has had to wait since the rate was adjusted
	idle      atomic.Bool  // there was no request for a second
	slowAfter atomic.Int64 // nanoseconds: longer requests are slow; 0: the usual latency is not known

	requests, slow atomic.Int64 // since the rate was adjusted

	mu       sync.Mutex
	usual    time.Duration // p99 latency while no slot changes; 0: not known
	rate     float64       // slots per second
	growth   float64       // fastGrowth or slowGrowth
	exceeded bool          // too many requests were slow in the last paceInterval
}

func newChangePace() *changePace {
	p := &changePace{rate: rateMin, growth: fastGrowth}
	p.idle.Store(true)
	return p
}

// interval returns how long after a slot the next one may begin to change.
func (p *changePace) interval() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	rate := p.rate
	if p.idle.Load() {
		rate = rateMax
	}
	return time.Duration(float64(time.Second) / rate)
}

// isExceeded reports whether too many requests have been slow.
func (p *changePace) isExceeded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.exceeded
}

// count counts an update or read.
func (p *changePace) count(took time.Duration) {
	if p.idle.Load() {
		p.idle.Store(false)
	}
	p.requests.Add(1)
	if limit := p.slowAfter.Load(); limit > 0 && int64(took) > limit {
		p.slow.Add(1)
	}
}

// adjust changes the rate according to the requests since the last call. It is called every paceInterval.
func (p *changePace) adjust() {
	requests, slow := p.requests.Swap(0), p.slow.Swap(0)
	allowed := max(slowAllowed, slowShare*float64(requests))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.exceeded = float64(slow) > allowed
	switch limited := p.limited.Swap(false); {
	case p.exceeded:
		p.rate, p.growth = max(rateMin, p.rate*max(0.5, allowed/float64(slow))), slowGrowth
	case limited:
		p.rate = min(rateMax, p.rate*p.growth)
	}
}

// learn learns the usual latency from the p99 latency of the last second, 0 if there were no requests. If slots have changed in
// that second, it does so only if it knows no better one.
func (p *changePace) learn(p99 time.Duration) {
	changed := p.changed.Swap(false)
	p.idle.Store(p99 == 0)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !changed {
		p.rate, p.growth = rateMin, fastGrowth
	}
	if p99 == 0 || changed && p.usual > 0 {
		return
	}
	if p.usual == 0 || p99 < p.usual { // while a cluster starts, requests take much longer than usual
		p.usual = p99
	}
	p.usual += (p99 - p.usual) / baselineShares
	p.slowAfter.Store(int64(max(slowFactor*p.usual, noticeable)))
}

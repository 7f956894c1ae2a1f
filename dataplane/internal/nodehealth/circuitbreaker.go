package nodehealth

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
)

const (
	// BreakerTimeout is how long connecting to a node must have failed, without one success, before its breaker opens.
	// Until then each request keeps dialling itself, so that a node that restarts in this time costs no request.
	BreakerTimeout = 3 * time.Second
	// BreakerFailuresMin is how many attempts must have failed in that time.
	BreakerFailuresMin = 5
	// breakerResetInterval is how long after a failure the next one counts as the first again.
	breakerResetInterval = 10 * time.Second
	// ProbeInterval is how often one request may probe a node whose breaker is open.
	ProbeInterval = 100 * time.Millisecond
	// probeTimeout is when the next probe is allowed if the outcome of the last one is unknown. It is longer than a dial
	// takes.
	probeTimeout = 5 * time.Second
)

// Breakers mark nodes as failed that accept no connections: the proxy refuses requests to them at once, except for
// one probe at a time. They decide how fast a request fails, and only in a cluster of caches where it goes. As long as all nodes accept connections,
// a request costs one atomic load.
type Breakers struct {
	failing atomic.Int32 // len(nodes)

	mu    sync.Mutex
	nodes map[upstream.Target]*circuitBreaker // nodes whose last dial failed
}

// circuitBreaker is for one node at one address.
type circuitBreaker struct {
	failures    int
	first, last time.Time // failures since the last success
	open        bool
	probeAt     time.Time // when the next probe is allowed, while open
}

// Allow reports whether a request may be sent to a node, and whether it is a probe.
func (b *Breakers) Allow(to upstream.Target) (allowed, isProbe bool) {
	if b.failing.Load() == 0 {
		return true, false
	}
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	breaker := b.nodes[to]
	switch {
	case breaker == nil || !breaker.open:
		return true, false
	case now.Before(breaker.probeAt):
		return false, false
	default:
		breaker.probeAt = now.Add(probeTimeout)
		return true, true
	}
}

// recordSuccess records that a node accepted a connection, or responded on one. It reports whether that closed its breaker.
func (b *Breakers) recordSuccess(to upstream.Target) (closed bool) { return b.Forget(to) }

// Forget removes the breaker of a node. It reports whether that was open.
func (b *Breakers) Forget(to upstream.Target) (wasOpen bool) {
	if b.failing.Load() == 0 {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	breaker := b.nodes[to]
	delete(b.nodes, to)
	b.failing.Store(int32(len(b.nodes)))
	return breaker != nil && breaker.open
}

// RecordFailure records that a node could not be connected to. It reports whether that opened its breaker. That of a cache opens at once,
// because other nodes can serve its requests.
func (b *Breakers) RecordFailure(to upstream.Target, isCache bool, now time.Time) (opened bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	breaker := b.nodes[to]
	if breaker == nil || !breaker.open && now.Sub(breaker.last) > breakerResetInterval {
		breaker = &circuitBreaker{first: now}
		b.add(to, breaker)
	}
	breaker.failures++
	breaker.last, breaker.probeAt = now, now.Add(ProbeInterval)
	hasFailedForLong := breaker.failures >= BreakerFailuresMin && now.Sub(breaker.first) >= BreakerTimeout
	opened = !breaker.open && (isCache || hasFailedForLong)
	breaker.open = breaker.open || opened
	return opened
}

func (b *Breakers) add(to upstream.Target, breaker *circuitBreaker) {
	if b.nodes == nil {
		b.nodes = make(map[upstream.Target]*circuitBreaker)
	}
	b.nodes[to] = breaker
	b.failing.Store(int32(len(b.nodes)))
}

// sweep drops the breakers of nodes that no request was sent to for long: they have left the ring, or other nodes have their slots.
func (b *Breakers) sweep(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.nodes, func(_ upstream.Target, breaker *circuitBreaker) bool {
		return now.Sub(breaker.last) > breakerResetInterval
	})
	b.failing.Store(int32(len(b.nodes)))
}

// OpenNodes returns the nodes that are marked as failed.
func (b *Breakers) OpenNodes() (nodes []api.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for to, breaker := range b.nodes {
		if breaker.open {
			nodes = append(nodes, to.Node)
		}
	}
	return nodes
}

// isLocalError reports whether connecting failed because this process or machine ran out of a resource.
func isLocalError(err error) bool {
	return slices.ContainsFunc([]error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL},
		func(local error) bool { return errors.Is(err, local) })
}

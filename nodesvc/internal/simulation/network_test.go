package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

// host is a node, a member of the control plane, or the clients.
type host string

var (
	errRefused = errors.New("connection refused")
	errReset   = errors.New("connection reset")
)

const (
	delayMin = 100 * time.Microsecond
	delayMax = 3 * time.Millisecond
)

// network carries bytes and calls between hosts. As with TCP, data waits while a direction is blocked, and arrives when
// it is open again. Data in flight is lost if the connection is reset.
type network struct {
	mu        sync.Mutex
	random    *rand.Rand
	listeners map[host]func(net.Conn)
	blocked   map[[2]host]bool
	paused    map[host]bool
	walled    map[host]bool // a firewall refuses connections of the control plane
	streams   map[*stream]bool
	changed   chan struct{} // closed and replaced when a direction is blocked or opened
	calls     sync.WaitGroup
	closed    bool
}

func newNetwork(random *rand.Rand) *network {
	return &network{
		random: random, listeners: make(map[host]func(net.Conn)), blocked: make(map[[2]host]bool),
		paused: make(map[host]bool), walled: make(map[host]bool), streams: make(map[*stream]bool), changed: make(chan struct{}),
	}
}

// isOpen reports whether data gets from one host to another now.
func (n *network) isOpen(from, to host) bool {
	return !n.blocked[[2]host{from, to}] && !n.paused[from] && !n.paused[to]
}

// connected reports whether data gets through in both directions.
func (n *network) connected(a, b host) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isOpen(a, b) && n.isOpen(b, a)
}

// setBlocked blocks or opens one direction.
func (n *network) setBlocked(from, to host, blocked bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.blocked[[2]host{from, to}] = blocked
	n.notify()
}

// setPaused pauses a host, as far as others can tell.
func (n *network) setPaused(at host, paused bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paused[at] = paused
	n.notify()
}

// setWalled makes a firewall refuse the control plane's connections to a host, or removes it.
func (n *network) setWalled(at host, walled bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.walled[at] = walled
}

// refuses reports whether a host refuses a connection of the control plane. One that does not respond does not.
func (n *network) refuses(from, to host) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isOpen(from, to) && n.isOpen(to, from) && (n.listeners[to] == nil || n.walled[to])
}

// healAll opens all directions, and resumes all hosts.
func (n *network) healAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.blocked)
	clear(n.paused)
	clear(n.walled)
	n.notify()
}

func (n *network) notify() {
	close(n.changed)
	n.changed = make(chan struct{})
	for s := range n.streams {
		s.wake()
	}
}

// listen sets the function that accepts a host's connections. With nil, the host accepts none, and its connections are
// reset.
func (n *network) listen(at host, accept func(net.Conn)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[at] = accept
	if accept == nil {
		n.reset(func(s *stream) bool { return s.from == at || s.to == at })
	}
}

// resetConns resets the connections between two hosts.
func (n *network) resetConns(a, b host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reset(func(s *stream) bool { return s.from == a && s.to == b || s.from == b && s.to == a })
}

func (n *network) reset(which func(*stream) bool) {
	for s := range n.streams {
		if which(s) {
			s.broken = errReset
			s.wake()
			delete(n.streams, s)
		}
	}
}

func (n *network) delay() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.randomDelay()
}

func (n *network) randomDelay() time.Duration {
	if n.random.IntN(200) == 0 {
		return time.Duration(n.random.IntN(200)) * time.Millisecond
	}
	return delayMin + time.Duration(n.random.Int64N(int64(delayMax-delayMin)))
}

// deliver waits for as long as a message takes from one host to another.
func (n *network) deliver(ctx context.Context, from, to host) error {
	timer := time.NewTimer(n.delay())
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		n.mu.Lock()
		open, changed := n.isOpen(from, to), n.changed
		n.mu.Unlock()
		if open {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// lateMax is how long a call can be in flight.
const lateMax = 20 * time.Second

// call calls f at another host. If ctx ends first, f may still be called later, as with a request that the network
// delayed; its result is lost.
func call[A any](ctx context.Context, n *network, from, to host, f func(context.Context) (A, error)) (A, error) {
	type outcome struct {
		response A
		err      error
	}
	var none A
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		return none, errRefused
	}
	n.calls.Add(1)
	n.mu.Unlock()
	done := make(chan outcome, 1)
	go func() {
		defer n.calls.Done()
		late, cancel := context.WithTimeout(context.Background(), lateMax)
		defer cancel()
		if n.deliver(late, from, to) != nil {
			return
		}
		response, err := f(late)
		if n.deliver(late, to, from) == nil {
			done <- outcome{response, err}
		}
	}()
	select {
	case out := <-done:
		return out.response, out.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// close waits for calls in flight. Later calls fail.
func (n *network) close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.calls.Wait()
}

// dial connects two hosts.
func (n *network) dial(ctx context.Context, from, to host) (net.Conn, error) {
	if err := errors.Join(n.deliver(ctx, from, to), n.deliver(ctx, to, from)); err != nil {
		return nil, err
	}
	n.mu.Lock()
	accept := n.listeners[to]
	if accept == nil || n.listeners[from] == nil {
		n.mu.Unlock()
		return nil, errRefused
	}
	there, back := n.stream(from, to), n.stream(to, from)
	n.mu.Unlock()
	accept(&conn{in: there, out: back})
	return &conn{in: back, out: there}, nil
}

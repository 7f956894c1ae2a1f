// Package reach finds out which peers do not respond to a process. A request may rightly take long, so a peer counts as silent only if it
// also fails a small request of its own, a ping. The package never ends or repeats a request.
package reach

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/pace"
)

// A silent peer is found after pingInterval + pingTimeout. A command learns of it from a member one pingInterval later, within ten seconds.
const (
	pingInterval = 2 * time.Second
	pingTimeout  = 3 * time.Second
)

var errNoResponse = errors.New("no response within " + pingTimeout.String())

// Monitor pings peers while requests for them are in progress, or follow one another. A nil Monitor does nothing.
type Monitor struct {
	found    func(peer string, reason error)
	open     context.Context
	close    context.CancelFunc
	watchers sync.WaitGroup

	mu    sync.Mutex
	peers map[string]*peer // each has a watcher
}

type peer struct {
	requests int   // in progress
	begun    int   // requests since the last ping began
	silence  error // of the last ping
}

// NewMonitor returns a Monitor that calls found after each failed ping.
func NewMonitor(found func(peer string, reason error)) *Monitor {
	m := &Monitor{found: found, peers: make(map[string]*peer)}
	m.open, m.close = context.WithCancel(context.Background())
	return m
}

// Close ends all pings, and waits for them.
func (m *Monitor) Close() {
	m.mu.Lock()
	m.close()
	m.mu.Unlock()
	m.watchers.Wait()
}

// Begin notes a request for a peer. The caller calls end when the response has been read, or the request has failed.
func (m *Monitor) Begin(name string, ping func(context.Context) error) (end func()) {
	if m == nil {
		return func() {}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[name]
	if p == nil {
		if p = new(peer); m.open.Err() == nil {
			m.peers[name] = p
			m.watchers.Go(func() { m.watch(name, p, ping) })
		}
	}
	p.requests++
	p.begun++
	return sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		p.requests--
	})
}

func (m *Monitor) watch(name string, p *peer, ping func(context.Context) error) {
	for pace.Sleep(m.open, pingInterval) == nil && m.isAwaited(name, p) {
		ctx, cancel := context.WithTimeout(m.open, pingTimeout)
		err := ping(ctx)
		if cancel(); errors.Is(err, context.DeadlineExceeded) {
			err = errNoResponse
		}
		m.mu.Lock()
		p.silence = err
		m.mu.Unlock()
		if err != nil && m.open.Err() == nil {
			m.found(name, err)
		}
	}
}

// isAwaited forgets a peer that nothing waits for. After a single request, the caller is done, or has turned to another peer.
func (m *Monitor) isAwaited(name string, p *peer) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p.requests == 0 && p.begun < 2 {
		delete(m.peers, name)
		return false
	}
	p.begun = 0
	return true
}

// Silence returns why a peer has failed its last ping. It is nil if nothing waits for the peer.
func (m *Monitor) Silence(name string) error {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[name]; p != nil {
		return p.silence
	}
	return nil
}

// OnClose returns a body that calls closed after its Close.
func OnClose(body io.ReadCloser, closed func()) io.ReadCloser { return watchedBody{body, closed} }

type watchedBody struct {
	io.ReadCloser
	closed func()
}

func (b watchedBody) Close() error {
	defer b.closed()
	return b.ReadCloser.Close()
}

package inbound

import (
	"io"
	"net"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/http/poller"
)

// park lets an idle connection wait for its next request without a worker. A connection of package poller needs neither a goroutine nor a
// buffer for that.
func (s *Server) park(c *Conn) {
	c.parked = true
	c.readDeadline.set(c.Conn.SetReadDeadline, s.parkedTimeout())
	if polled, ok := c.socket().(poller.Notifier); ok {
		c.release()
		polled.WhenReadable(func() { s.resumed.add(c) })
		return
	}
	go func() {
		if c.awaitBytes() != nil {
			s.end(c)
			return
		}
		s.resumed.add(c)
	}()
}

// parkedTimeout returns how long a client may stay silent after its connection has given its worker back. A drain's grace is whole,
// because the drain may only just have begun.
func (s *Server) parkedTimeout() time.Duration {
	if s.draining.Load() {
		return s.idleTimeout()
	}
	return s.idleTimeout() - workerIdleMax
}

// resumedConns is a listener of the parked connections that need a worker again. So fasthttp runs them on stacks that have grown already.
type resumedConns struct {
	serving sync.WaitGroup

	mu       sync.Mutex
	changed  sync.Cond
	queue    []*Conn
	isClosed bool
}

func (r *resumedConns) start(serve func(net.Listener) error) {
	r.changed.L = &r.mu
	r.serving.Go(func() { _ = serve(r) }) // it returns nil after Close
}

// add does not block.
func (r *resumedConns) add(c *Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = append(r.queue, c)
	r.changed.Signal()
}

func (r *resumedConns) Accept() (net.Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.queue) == 0 {
		if r.isClosed {
			return nil, io.EOF
		}
		r.changed.Wait()
	}
	c := r.queue[0]
	r.queue[0], r.queue = nil, r.queue[1:]
	return (*client)(c), nil
}

// Close must be called only when no connection is left.
func (r *resumedConns) Close() error {
	r.mu.Lock()
	r.isClosed = true
	r.changed.Signal()
	r.mu.Unlock()
	r.serving.Wait()
	return nil
}

func (*resumedConns) Addr() net.Addr { return new(net.TCPAddr) }

package inbound

import (
	"context"
	"errors"
	"time"
)

// idleGrace is how long idle connections remain open when the server drains. Requests that arrive during this time get
// a response that closes the connection.
const idleGrace = 250 * time.Millisecond

// idleGraceMax is idleGrace if other processes serve the new clients. It is longer, because none of these waits for
// this server to end, and a client may send a request just as its connection is closed.
const idleGraceMax = 5 * time.Second

// Drain accepts the connections that the kernel has established, and closes the listener. It closes each connection
// after its next response and waits until none is left. When the context ends, it closes the remaining ones.
func (s *Server) Drain(ctx context.Context) error { return s.DrainWithGrace(ctx, idleGrace) }

// DrainWithGrace is Drain, but keeps idle connections open for longer: at most 5 s, and half of the time that the context has left.
func (s *Server) DrainWithGrace(ctx context.Context, grace time.Duration) error {
	for _, listener := range s.listeners {
		drainAcceptQueue(ctx, listener.Listener)
	}
	if deadline, ok := ctx.Deadline(); ok {
		grace = min(grace, time.Until(deadline)/2)
	}
	return s.drain(ctx, max(idleGrace, min(grace, idleGraceMax)))
}

// DrainShared is Drain if another process listens on the same socket, and accepts the connections that the kernel has
// established.
func (s *Server) DrainShared(ctx context.Context) error { return s.drain(ctx, idleGraceMax) }

func (s *Server) drain(ctx context.Context, grace time.Duration) error {
	var err error
	for _, listener := range s.listeners {
		err = errors.Join(err, listener.Close())
	}
	s.accepting.Wait()
	s.grace = grace
	s.draining.Store(true)
	s.http2.drain()
	defer s.http2.workers.Close()
	defer s.disconnects.close()
	defer func() { _ = s.resumed.Close() }()
	empty := s.noConns()
	timer := time.NewTimer(grace)
	defer timer.Stop()
	for {
		select {
		case <-empty:
			s.clients.Wait()
			return err
		case <-timer.C:
			// A connection in HTTP/2 that had requests ends by itself, once the client has received all data. If the
			// server closed it, unread data from the client would make the kernel reset it, and the client could lose a
			// response.
			s.closeConns(func(c *Conn) bool { return !c.busy.Load() && !c.hadStreams && !c.isRaw })
		case <-ctx.Done():
			s.closeConns(func(*Conn) bool { return true })
			<-empty
			s.clients.Wait()
			return errors.Join(err, context.Cause(ctx))
		}
	}
}

// noConns returns a channel that is closed when no connection is left. No more may be accepted.
func (s *Server) noConns() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.empty = make(chan struct{})
	if len(s.conns) == 0 {
		close(s.empty)
	}
	return s.empty
}

func (s *Server) closeConns(which func(*Conn) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.conns {
		if which(conn) {
			_ = conn.Conn.Close()
		}
	}
}

package inbound

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/stead-io/stead/api/socket"
	"github.com/stead-io/stead/dataplane/accept"
)

// Handler responds to requests. Its methods write the response with Conn.Send.
type Handler interface {
	// Serve responds to a request.
	Serve(*Conn)
	// Admit decides whether a client that waits for 100 (Continue) should send its body. If not, it responds to the
	// request and returns false.
	Admit(*Conn) bool
	// Refuse responds to a request that could not be read; Conn.Fault says why.
	Refuse(*Conn)
}

// Config of a Server. All fields must be set, unless their comment describes the zero value.
type Config struct {
	// HeadMax bounds request line and header fields, in bytes. It is at most HeadLimit. A connection has a buffer during a
	// request, and with TLS all the time; only while a head is longer than headBuffer, the buffer is larger.
	HeadMax int
	// BodyMax is the longest body, in bytes, that a request may announce.
	BodyMax int64
	// HeadTimeout is how long a client may take to send a head, from its first byte to its last.
	HeadTimeout time.Duration
	// IdleTimeout is how long a client may be connected without a request.
	IdleTimeout time.Duration
	// StreamTimeout is how long a body may make no progress, in either direction.
	StreamTimeout time.Duration
	// RateMin is the lowest average rate of a request's body, in bytes per second, once the server has waited for it
	// longer than twice the StreamTimeout. 0: any rate.
	RateMin int
	// Connections limits the connections. Further ones are closed, after a 503 if they do not use TLS. Requests in
	// HTTP/2 count, too, except for the first one on each connection.
	Connections int
	// ConnectionsPerAddress limits the connections from one IPv4 address, or one IPv6 /64. 0: no limit.
	ConnectionsPerAddress int
	// AllowTrailer reports whether a request may have a trailer of this name. Nil: all that HTTP allows.
	AllowTrailer func(name []byte) bool
	// CertifiedNames returns the names in the certificate that the listener presents for a server name. Nil: none are known.
	CertifiedNames func(serverName string) []string
	Handler        Handler
	Logger         *slog.Logger
}

// idleGrace is how long idle connections remain open when the server drains. Requests that arrive during this time get
// a response that closes the connection.
const idleGrace = 250 * time.Millisecond

// idleGraceMax is idleGrace if other processes serve the new clients. It is longer, because none of these waits for
// this server to end, and a client may send a request just as its connection is closed.
const idleGraceMax = 5 * time.Second

// Server serves the connections of its listeners.
type Server struct {
	// TurnedAway counts connections that exceeded Config.Connections.
	TurnedAway atomic.Uint64
	// HandshakesFailed counts failed TLS handshakes.
	HandshakesFailed atomic.Uint64

	initialConfig  Config
	reloadedConfig atomic.Pointer[Config] // nil before the first Reload; see currentConfig
	listeners      []*accept.Listener
	workers        *fasthttp.Server
	buffers        *socket.BufferPool // for heads and chunked bodies
	accepting      sync.WaitGroup     // the goroutines that accept connections
	clients        sync.WaitGroup     // connections
	draining       atomic.Bool
	grace          time.Duration // for idle connections; set before draining
	disconnects    disconnectWatcher

	mu        sync.Mutex
	conns     map[*Conn]struct{}
	addresses map[netip.Addr]int // connections by address, if these are limited
	empty     chan struct{}      // set by noConns; closed when there is no connection left
	http2     http2State
}

// Serve serves a listener until Drain.
func Serve(listener net.Listener, config Config) *Server {
	return ServeAll([]net.Listener{listener}, config)
}

// ServeAll serves several listeners, which share the limits.
func ServeAll(listeners []net.Listener, config Config) *Server {
	s := &Server{
		initialConfig: config, buffers: newBufferPool(),
		conns: make(map[*Conn]struct{}), addresses: make(map[netip.Addr]int),
		http2: http2State{streams: make(map[*Conn]struct{})},
	}
	s.disconnects.start(s)
	s.workers = s.newWorkers()
	for _, listener := range listeners {
		retrying := accept.NewListener(listener, config.Logger)
		s.listeners = append(s.listeners, retrying)
		s.accepting.Go(func() { _ = s.workers.Serve(clientListener{retrying, s}) }) // it returns nil when the listener is closed
	}
	return s
}

// currentConfig returns the current configuration.
func (s *Server) currentConfig() *Config {
	if reloaded := s.reloadedConfig.Load(); reloaded != nil {
		return reloaded
	}
	return &s.initialConfig
}

// idleTimeout returns how long a client may be silent between requests. While the server drains, this is at most the
// grace. So clients whose response had begun before that, and could not say that the connection closes, can send one
// more request.
func (s *Server) idleTimeout() time.Duration {
	timeout := s.currentConfig().IdleTimeout
	if s.draining.Load() {
		return min(s.grace, timeout)
	}
	return timeout
}

// Reload applies new settings, except for AllowTrailer, Handler and Logger. It closes no connections, even if
// there are more than the new limits allow. Connections that began without a limit per address are not counted for it.
func (s *Server) Reload(config Config) { s.reloadedConfig.Store(&config) }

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
	s.drainHTTP2()
	defer s.disconnects.close()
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
			s.closeConns(func(c *Conn) bool { return !c.busy.Load() && !c.hadStreams })
		case <-ctx.Done():
			s.closeConns(func(*Conn) bool { return true })
			<-empty
			s.clients.Wait()
			return errors.Join(err, context.Cause(ctx))
		}
	}
}

// open prepares a new connection for requests in HTTP/1.1. It returns false if the TLS handshake has failed, or if the
// connection was in HTTP/2 and has ended.
func (s *Server) open(c *Conn) bool {
	conn, ok := c.tlsConn()
	if !ok {
		return true
	}
	if !s.handshake(c, conn) {
		return false
	}
	if speaksH2(conn) {
		s.serveHTTP2(c, conn)
		return false
	}
	return true
}

// serveRequest responds to a request and reports whether the connection can be reused.
func (s *Server) serveRequest(c *Conn) bool {
	if c.awaitsContinue {
		admitted := false
		s.recoverPanic(c, func() { admitted = s.initialConfig.Handler.Admit(c) })
		if !admitted {
			return c.finish()
		}
	}
	s.recoverPanic(c, func() { s.initialConfig.Handler.Serve(c) })
	return c.finish()
}

// refuse responds to a request that could not be read. It does nothing if the client disconnected between requests.
func (s *Server) refuse(c *Conn) {
	if c.fault == nil {
		return
	}
	c.DisableKeepAlive()
	s.recoverPanic(c, func() { s.initialConfig.Handler.Refuse(c) })
	c.finish()
}

// recoverPanic calls a handler. If that panics, the connection is reset and the process continues.
func (s *Server) recoverPanic(conn *Conn, handle func()) {
	defer func() {
		if fault := recover(); fault != nil {
			s.initialConfig.Logger.Error("request handler panicked", "panic", fault)
			conn.Abort()
		}
	}()
	handle()
}

func (s *Server) removeConn(conn *Conn) {
	s.disconnects.hangups.remove(conn)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.conns[conn]; !known {
		return
	}
	delete(s.conns, conn)
	s.releaseAddress(conn.address)
	if s.empty != nil && len(s.conns) == 0 {
		close(s.empty)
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

// Clients returns the number of connections.
func (s *Server) Clients() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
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

package inbound

import (
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/stead-io/stead/dataplane/internal/accept"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/upstream"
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
	// request; only while a head is longer than headBuffer, the buffer is larger.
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
	// StreamsMax limits the concurrent requests on a connection in HTTP/2. It is at most StreamsLimit.
	StreamsMax int
	// StreamBudget limits by how many bytes the windows of all uploads in HTTP/2 grow.
	StreamBudget *upstream.Budget
	// ConnectionsPerAddress limits the connections from one IPv4 address, or one IPv6 /64. 0: no limit.
	ConnectionsPerAddress int
	// AllowTrailer reports whether a request may have a trailer of this name. Nil: all that HTTP allows.
	AllowTrailer func(name []byte) bool
	// CertifiedNames returns the names in the certificate that the listener presents for a server name. Nil: none are known.
	CertifiedNames func(serverName string) []string
	Handler        Handler
	Logger         *slog.Logger
}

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
	resumed        resumedConns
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
		http2: newHTTP2State(),
	}
	s.disconnects.start(s)
	s.workers = s.newWorkers(s.serve)
	s.resumed.start(s.workers.Serve)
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
	if c.body.awaitsContinue {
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

// Clients returns the number of connections.
func (s *Server) Clients() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

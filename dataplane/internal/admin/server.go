// Package admin serves a proxy's admin port: health, metrics, the ring that the proxy routes by, and its configuration.
//
// It owns the port's routes and connections. It does not own what it shows: Config has functions for that. Its invariant:
// a client that stops reading or writing is disconnected after a time limit.
package admin

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/accept"
	"github.com/stead-io/stead/internal/http/pageguard"
	"github.com/stead-io/stead/internal/routing"
)

const (
	// headMax bounds request line and headers, in bytes.
	headMax = 64 << 10
	// bodyMax bounds request bodies, in bytes. No route needs one.
	bodyMax = 64 << 10
	// firstRequestGrace is how long Close waits for requests of clients that have connected and sent nothing yet.
	firstRequestGrace = time.Second
)

// Config of a Server. All fields must be set.
type Config struct {
	// Ring returns the ring that the proxy routes a service by, or why there is none. An empty name means the first service.
	Ring func(service string) (*routing.Ring, *api.Problem)
	// Ready returns why no clients should be sent to this proxy now, or nil.
	Ready func() *api.Problem
	// Settings returns what GET /v1/config shows, as JSON.
	Settings func() any
	// Consent reports whether another proxy may keep a floating address, see floating.Keeper.
	Consent func(address string) bool
	// Metrics serves GET /metrics.
	Metrics http.Handler
	// Pages keeps the pages of other sites away from all routes.
	Pages pageguard.Guard
	// RequestTimeout bounds the TLS handshake, and each request from its first byte to its last.
	RequestTimeout time.Duration
	// ResponseTimeout is how long a client may take to read a response.
	ResponseTimeout time.Duration
	// IdleTimeout is how long a client may be silent between requests.
	IdleTimeout time.Duration
	Logger      *slog.Logger
}

// Server is a running admin port.
type Server struct {
	config   Config
	routes   map[string]fasthttp.RequestHandler
	listener *accept.Listener
	serving  sync.WaitGroup
	conns    connTracker
}

// Serve serves the admin port on a listener until Close.
func Serve(listener net.Listener, config Config) *Server {
	s := &Server{config: config, listener: accept.NewListener(listener, config.Logger)}
	s.routes = s.newRoutes()
	server := &fasthttp.Server{
		Handler: s.handle, ConnState: s.conns.setState,
		ReadTimeout: config.RequestTimeout, WriteTimeout: config.ResponseTimeout, IdleTimeout: config.IdleTimeout,
		ReadBufferSize: headMax, MaxRequestBodySize: bodyMax,
		ReduceMemoryUsage:     true, // idle connections hold no buffers; connTracker needs it too
		NoDefaultServerHeader: true,
		Logger:                slog.NewLogLogger(config.Logger.Handler(), slog.LevelDebug),
	}
	s.serving.Go(func() { _ = server.Serve(tlsListener{s.listener}) }) // it ends without an error when the listener is closed
	return s
}

// Connections returns how many connections there are.
func (s *Server) Connections() int {
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()
	return len(s.conns.states)
}

// Close closes the listener, responds to clients that have already connected, and closes all connections. If another
// process listens on the same socket, no client is refused. When the context ends, Close aborts requests in progress.
func (s *Server) Close(ctx context.Context) {
	_ = s.listener.Close()
	s.serving.Wait()
	s.conns.close(fasthttp.StateIdle)
	grace, cancel := context.WithTimeout(ctx, firstRequestGrace)
	defer cancel()
	s.conns.wait(grace, fasthttp.StateNew)
	s.conns.close(fasthttp.StateNew)
	if !s.conns.wait(ctx) {
		s.conns.abort()
		s.conns.wait(context.Background())
	}
}

// tlsListener wraps TLS connections, so that clients that speak plain HTTP get a response.
type tlsListener struct{ *accept.Listener }

func (l tlsListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if secured, ok := conn.(*tls.Conn); ok {
		return tlsConn{secured}, err
	}
	return conn, err
}

type tlsConn struct{ *tls.Conn }

// plaintextResponse is that of net/http's server: Stead's client recognizes it.
const plaintextResponse = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n"

// Handshake is called by fasthttp.Server before it reads a request.
func (c tlsConn) Handshake() error {
	err := c.Conn.Handshake()
	accept.RejectPlaintext(err, plaintextResponse)
	return err
}

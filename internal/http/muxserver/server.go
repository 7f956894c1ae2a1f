package muxserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/muxframes"
	"github.com/stead-io/stead/internal/http/tunnel"
)

const (
	// StreamsMax is how many requests of one connection may be in progress at a time.
	StreamsMax = 512
	// windowSize is how many bytes of a request's body are kept until its handler reads them.
	windowSize = 128 << 10
	// connectionsMax is how many connections are upgraded. Beyond it, proxies use HTTP/1.1.
	connectionsMax = 512
	// idleTimeout is how long a connection without streams is kept.
	idleTimeout = 2 * time.Minute
	// lingerTimeout is how long a proxy has to close a draining connection after its last request.
	lingerTimeout = time.Second
	// upgradeTimeout is how long writing the response to an upgrade may take.
	upgradeTimeout = 5 * time.Second
)

// Transient is a handler that keeps nothing of a request or its response after it has returned: no string, header or context. The
// server uses these again for the next request.
type Transient interface {
	http.Handler
	KeepsNothing()
}

// Server is an http.Handler that upgrades connections of proxies to stead-mux, and serves the requests on them. It passes those
// requests, and all others, to another handler.
type Server struct {
	handler   http.Handler
	transient bool // handler is Transient
	logger    *slog.Logger

	mu       sync.Mutex
	conns    map[*conn]struct{}
	draining bool
	empty    chan struct{} // if not nil, closed when there are no more connections
}

// NewServer returns a Server that passes requests to handler.
func NewServer(handler http.Handler, logger *slog.Logger) *Server {
	_, transient := handler.(Transient)
	return &Server{handler: handler, transient: transient, logger: logger, conns: make(map[*conn]struct{})}
}

// ServeHTTP upgrades the connection if the request asks for it, and returns when the connection has ended. It passes other requests
// to the handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !isUpgrade(r) {
		s.handler.ServeHTTP(w, r)
		return
	}
	c := newConn(s, r)
	if !s.add(c) {
		api.NewProblem(api.CodeDraining, "no more connections are upgraded").WriteTo(w)
		return
	}
	defer s.remove(c)
	socket, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		api.NewProblem(api.CodeUpgrade, "this connection cannot be upgraded").WriteTo(w)
		return
	}
	before, _ := buffered.Reader.Peek(buffered.Reader.Buffered()) // cannot fail: they are buffered
	if err := acceptUpgrade(socket); err != nil {
		s.logger.Debug("cannot upgrade the connection of a proxy", "address", r.RemoteAddr, "error", err)
		_ = socket.Close()
		return
	}
	err = c.serve(socket, before)
	s.logger.Debug("the connection of a proxy has ended", "address", r.RemoteAddr, "reason", err)
}

// handle serves a request of a stream. Like net/http, it responds to OPTIONS * itself.
func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodOptions && r.RequestURI == "*" {
		server, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
		if server == nil || !server.DisableGeneralOptionsHandler {
			w.Header().Set("Content-Length", "0")
			return
		}
	}
	s.handler.ServeHTTP(w, r)
}

// isUpgrade reports whether a proxy requests the upgrade. A client cannot: proxies remove Stead-Mux from its requests, and add
// Stead-Key.
func isUpgrade(r *http.Request) bool {
	protocols := r.Header["Upgrade"]
	return r.URL.Path == muxframes.Path && r.Method == http.MethodGet && r.ContentLength == 0 &&
		len(protocols) == 1 && strings.EqualFold(protocols[0], muxframes.Protocol) && tunnel.HasUpgradeOption(r.Header["Connection"]) &&
		r.Header.Get(api.HeaderMux) != "" && r.Header.Get(api.HeaderKey) == ""
}

// acceptUpgrade responds to the upgrade, and sends this side's limits.
func acceptUpgrade(socket net.Conn) error {
	const response = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + muxframes.Protocol + "\r\n\r\n"
	if err := socket.SetDeadline(time.Now().Add(upgradeTimeout)); err != nil {
		return err
	}
	hello := muxframes.AppendHello([]byte(response), muxframes.Limits{Streams: StreamsMax, Window: windowSize, Head: muxframes.HeadMax})
	if _, err := socket.Write(hello); err != nil {
		return fmt.Errorf("cannot respond to the upgrade: %w", err)
	}
	return socket.SetDeadline(time.Time{})
}

func (s *Server) add(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining || len(s.conns) >= connectionsMax {
		return false
	}
	s.conns[c] = struct{}{}
	return true
}

func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	if s.empty != nil && len(s.conns) == 0 {
		close(s.empty)
		s.empty = nil
	}
}

func (s *Server) isDraining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.draining
}

func (s *Server) connections() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	return conns
}

// GoAway tells proxies to open no more streams. It should be called after the listener was closed. Otherwise a proxy could send the
// requests to this node again, over another connection.
func (s *Server) GoAway() {
	s.mu.Lock()
	s.draining = true
	s.mu.Unlock()
	for _, c := range s.connections() {
		c.goAway()
	}
}

// Drain calls GoAway, and waits until all requests have been served. If ctx ends before that, it calls Close and returns an error.
func (s *Server) Drain(ctx context.Context) error {
	s.GoAway()
	s.mu.Lock()
	empty := s.empty
	if empty == nil {
		empty = make(chan struct{})
		if s.empty = empty; len(s.conns) == 0 {
			close(empty)
			s.empty = nil
		}
	}
	s.mu.Unlock()
	select {
	case <-empty:
		return nil
	case <-ctx.Done():
		s.Close()
		return fmt.Errorf("cannot finish the requests of proxies: %w", context.Cause(ctx))
	}
}

var errServerClosed = errors.New("the server is closed")

// Close closes all connections. It cancels the contexts of the handlers, and does not wait for them.
func (s *Server) Close() {
	s.mu.Lock()
	s.draining = true
	s.mu.Unlock()
	for _, c := range s.connections() {
		c.closeConn(errServerClosed)
	}
}

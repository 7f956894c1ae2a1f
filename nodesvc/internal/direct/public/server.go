// Package public lets clients transfer large bodies directly with a node, past the proxies. The node redirects such a client to a link
// (link.go), and a Server at the node's public address passes the request with that link to the guard.
//
// The invariant: the server accepts only links that this process has made, and the service gets the header that has passed the proxy.
//
// The key's node makes the redirect, and not the proxy. That costs a round trip, but no secret is shared in the Raft log, and a stolen
// secret is useless at other nodes. The proxy decides who can follow a link (Stead-Direct), because it knows the client. The link contains
// the first request's header, encrypted, because only that request has passed gateway and proxy. A redirect back to a proxy has its own
// token: allowing "Origin: null" without one would let every site read the responses.
//
// Direct server return is no alternative, because it needs one network, and chooses a node for each connection instead of each key.
package public

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// Config configures a Server.
type Config struct {
	Listen   string             // host:port
	Address  string             // host:port for clients; empty: that of the listener
	Security transport.Security // with the certificate that clients see, if there is one
	HTTP     *http.Server       // has the limits, and no handler
	// StallTimeout is how long a client may send nothing of its body, or accept nothing of the response.
	StallTimeout time.Duration
}

// Server serves clients that transfer a body directly.
type Server struct {
	Config
	Redirects atomic.Uint64 // counts the links that clients have got

	listener net.Listener
	scheme   string
	links    *linkMaker
	serving  atomic.Bool
}

// Listen returns a Server that does not serve yet. The caller closes it.
func Listen(config Config) (*Server, error) {
	listener, err := config.Security.Listen(config.Listen)
	if err != nil {
		return nil, err
	}
	s := &Server{Config: config, listener: listener, scheme: "http", links: newLinkMaker()}
	if config.Security.Certificate != nil {
		s.scheme = "https"
	}
	s.Address = cmp.Or(s.Address, listener.Addr().String())
	s.HTTP.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		_ = socket.SetUserTimeout(conn, s.StallTimeout) // without it, a client that reads nothing keeps its connection
		return ctx
	}
	return s, nil
}

// Begin lets the server hand out links to next. It returns false if the server does that already. Otherwise the caller calls Serve.
func (s *Server) Begin(next http.Handler, view func() *ring.View, isDraining func() bool) bool {
	if s.serving.Load() {
		return false
	}
	s.HTTP.Handler = &linkHandler{server: s, isDraining: isDraining, view: view, next: next}
	s.serving.Store(true)
	return true
}

// Serve serves clients until Close is called. After an error, the server hands out no more links.
func (s *Server) Serve() error {
	if err := s.HTTP.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		s.serving.Store(false)
		return err
	}
	return nil
}

func (s *Server) url() string { return s.scheme + "://" + s.Address }

// HasAccepted reports whether a request has come with a link. s may be nil.
func (s *Server) HasAccepted(r *http.Request) bool {
	return s != nil && r.Context().Value(http.ServerContextKey) == any(s.HTTP)
}

// Close waits for the requests in progress until ctx ends. s may be nil.
func (s *Server) Close(ctx context.Context) {
	if s == nil {
		return
	}
	s.serving.Store(false)
	if s.HTTP.Shutdown(ctx) != nil {
		_ = s.HTTP.Close()
	}
	_ = s.listener.Close() // if nothing was served
}

// linkHandler serves requests with a link.
type linkHandler struct {
	server     *Server
	isDraining func() bool
	view       func() *ring.View
	next       http.Handler
}

func (h *linkHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	method, isPreflight := r.Method, false
	if wanted := r.Header.Get("Access-Control-Request-Method"); r.Method == http.MethodOptions && wanted != "" {
		method, isPreflight = wanted, true
	}
	link, err := h.server.links.open(method, r.RequestURI)
	hasExpired := errors.Is(err, errLinkExpired)
	if err != nil && !hasExpired {
		endpoint.RespondBeforeBody(w, r)
		api.NewProblem(api.CodeForbidden, "%v", err).WithNext("send the original request to a proxy again").WriteTo(w)
		return
	}
	out := &clientWriter{ResponseWriter: w, handler: h, link: link, origin: r.Header.Get("Origin"), mode: r.Header.Get("Sec-Fetch-Mode")}
	if isPreflight {
		out.allowPreflight(r)
		return
	}
	if hasExpired {
		endpoint.RespondBeforeBody(w, r)
		out.back = true
		out.WriteHeader(http.StatusTemporaryRedirect)
		return
	}
	request, err := linkedRequest(r, link)
	if err != nil {
		endpoint.RespondBeforeBody(w, r)
		api.NewProblem(api.CodeBadRequest, "%v", err).WriteTo(out)
		return
	}
	if r.Body != http.NoBody {
		body := newStallingBody(http.MaxBytesReader(w, r.Body, link.Length), http.NewResponseController(w), h.server.StallTimeout)
		defer body.timer.Stop()
		request.Body = body
	}
	h.next.ServeHTTP(out, request)
	out.finish()
}

// stallingBody is the body of a request, whose client may not stall.
type stallingBody struct {
	io.ReadCloser
	timeout time.Duration
	timer   *time.Timer // runs during a Read, and interrupts it
}

func newStallingBody(body io.ReadCloser, limits *http.ResponseController, timeout time.Duration) *stallingBody {
	timer := time.AfterFunc(timeout, func() { _ = limits.SetReadDeadline(time.Unix(1, 0)) })
	timer.Stop()
	return &stallingBody{ReadCloser: body, timeout: timeout, timer: timer}
}

// Read implements io.Reader.
func (b *stallingBody) Read(part []byte) (int, error) {
	b.timer.Reset(b.timeout)
	defer b.timer.Stop()
	return b.ReadCloser.Read(part)
}

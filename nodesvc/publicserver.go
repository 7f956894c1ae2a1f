package nodesvc

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/socket"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/directlink"
)

// publicServer serves clients that transfer a body directly. It accepts only requests with a link that this process has made.
type publicServer struct {
	listener  net.Listener
	scheme    string
	address   string // host:port for clients
	links     *directlink.Maker
	http      *http.Server
	serving   atomic.Bool
	redirects atomic.Uint64
	// stallTimeout is how long a client may send nothing of its body, or accept nothing of the response.
	stallTimeout time.Duration
}

// listenPublic listens for clients, if the configuration has an address for them.
func listenPublic(config Config, logger *slog.Logger) (*publicServer, error) {
	if config.PublicListen == "" {
		return nil, nil
	}
	security := transport.Security{Insecure: config.Security.Insecure, Certificate: config.PublicCertificate}
	listener, err := security.Listen(config.PublicListen)
	if err != nil {
		return nil, err
	}
	s := &publicServer{
		listener: listener, scheme: "http", address: config.PublicAddress, links: directlink.NewMaker(), stallTimeout: stallTimeout,
	}
	if config.PublicCertificate != nil {
		s.scheme = "https"
	}
	if s.address == "" {
		s.address = listener.Addr().String()
	}
	s.http = &http.Server{
		ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: headerSizeMax,
		ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			_ = socket.SetUserTimeout(conn, s.stallTimeout) // without it, a client that reads nothing keeps its connection
			return ctx
		},
	}
	return s, nil
}

func (s *publicServer) url() string { return s.scheme + "://" + s.address }

// hasAccepted reports whether a request has come with a link. s may be nil.
func (s *publicServer) hasAccepted(r *http.Request) bool {
	return s != nil && r.Context().Value(http.ServerContextKey) == any(s.http)
}

// ServePublic begins to serve clients at Config.PublicListen. The handler is the one that proxies reach, with [Node.Guard]. ServePublic
// does nothing if there is no such address. Close ends it.
func (n *Node) ServePublic(handler http.Handler) {
	s := n.public
	if s == nil || s.serving.Load() {
		return
	}
	s.http.Handler = &publicHandler{server: s, gate: &n.life.gate, view: n.slots.view, next: handler}
	s.serving.Store(true)
	n.running.Go(func() {
		if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			n.logger.Error("clients cannot transfer bodies directly any more", "address", s.address, "error", err)
			s.serving.Store(false)
		}
	})
}

// close waits for the requests in progress until ctx ends.
func (s *publicServer) close(ctx context.Context) {
	if s == nil {
		return
	}
	s.serving.Store(false)
	if s.http.Shutdown(ctx) != nil {
		_ = s.http.Close()
	}
	_ = s.listener.Close() // if nothing was served
}

// publicHandler serves requests with a link.
type publicHandler struct {
	server *publicServer
	gate   *drainGate
	view   func() *ring.View
	next   http.Handler
}

func (h *publicHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	method, isPreflight := r.Method, false
	if wanted := r.Header.Get("Access-Control-Request-Method"); r.Method == http.MethodOptions && wanted != "" {
		method, isPreflight = wanted, true
	}
	link, err := h.server.links.Open(method, r.RequestURI)
	hasExpired := errors.Is(err, directlink.ErrExpired)
	if err != nil && !hasExpired {
		respondBeforeBody(w, r)
		api.NewProblem(api.CodeForbidden, "%v", err).WithNext("send the original request to a proxy again").WriteTo(w)
		return
	}
	out := &publicWriter{ResponseWriter: w, handler: h, link: link, origin: r.Header.Get("Origin"), mode: r.Header.Get("Sec-Fetch-Mode")}
	if isPreflight {
		out.allowPreflight(r)
		return
	}
	if hasExpired {
		respondBeforeBody(w, r)
		out.back = true
		out.WriteHeader(http.StatusTemporaryRedirect)
		return
	}
	request, err := publicRequest(r, link)
	if err != nil {
		respondBeforeBody(w, r)
		api.NewProblem(api.CodeBadRequest, "%v", err).WriteTo(out)
		return
	}
	if r.Body != http.NoBody {
		body := newStallingBody(http.MaxBytesReader(w, r.Body, link.Length), http.NewResponseController(w), h.server.stallTimeout)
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

package nodesvc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/muxserver"
)

// Limits of a node's HTTP server. Bodies have no deadline: only the service can distinguish a slow body from a stream.
const (
	headerTimeout = 10 * time.Second
	idleTimeout   = 2 * time.Minute // longer than that of the proxies, so that they close connections first
	headerSizeMax = 1 << 20         // bytes; more than any proxy sends
)

// Server is an http.Server that also accepts stead-mux: with it, a proxy sends many requests over one connection.
type Server struct {
	*http.Server
	streams *muxserver.Server
}

// NewServer returns a server for a node. It has limits on headers and idle connections; set http.Server's other
// fields, such as ReadTimeout, before serving.
func NewServer(handler http.Handler, logger *slog.Logger) *Server {
	streams := muxserver.NewServer(handler, logger)
	server := newHTTPServer(logger)
	server.Handler = streams
	server.RegisterOnShutdown(streams.GoAway) // called once the listener is closed
	return &Server{server, streams}
}

func newHTTPServer(logger *slog.Logger) *http.Server {
	return &http.Server{
		ReadHeaderTimeout:   headerTimeout,
		IdleTimeout:         idleTimeout,
		MaxHeaderBytes:      headerSizeMax,
		MaxHeaderValueCount: headerSizeMax, // only the bytes are limited, as over stead-mux
		ErrorLog:            slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
}

// Shutdown closes the listener, asks proxies and clients to use other connections, and waits until all requests in
// progress have been answered. If ctx ends first, it aborts the proxies' requests and returns an error.
func (s *Server) Shutdown(ctx context.Context) error {
	stopped := s.Server.Shutdown(ctx)
	return errors.Join(stopped, s.streams.Drain(ctx))
}

// Close aborts all requests in progress.
func (s *Server) Close() error {
	s.streams.Close()
	return s.Server.Close()
}

// CheckListen returns an error if a node cannot listen on the address listen, which must be host:port. If advertise
// is empty, the node advertises that address, so proxies must be able to reach it.
func CheckListen(listen, advertise string) error {
	if _, _, err := net.SplitHostPort(listen); err != nil {
		return fmt.Errorf("listen address %q is not host:port", listen)
	}
	_, err := transport.AdvertiseAddress(listen, advertise)
	return err
}

package nodesvc

import (
	"context"
	"errors"
	"log/slog"
	"net/http"

	"github.com/stead-io/stead/internal/http/muxserver"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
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
	server := endpoint.NewServer(logger)
	server.Handler = streams
	server.RegisterOnShutdown(streams.GoAway) // called once the listener is closed
	return &Server{server, streams}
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

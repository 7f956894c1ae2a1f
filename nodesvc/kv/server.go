package kv

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// bodyTimeout is how long a client may take to send a request, and to receive the response.
const bodyTimeout = 5 * time.Minute

// Server is a node of the key-value store.
type Server struct {
	logger   *slog.Logger
	listener net.Listener
	node     *node.Node
	store    *store
	values   *valueReader
	metrics  *metrics
	http     *nodesvc.Server

	running   sync.WaitGroup
	stopping  chan struct{} // closed by Close
	closeOnce sync.Once
	closeErr  error

	failure *sticky.Error
}

// Open starts a node: it listens, opens the store and registers with the control plane in the background. It does not wait for the
// control plane, which may be unavailable.
func Open(config Config) (*Server, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("cannot open key-value node: %w", err)
	}
	s := &Server{
		logger:   config.Logger,
		values:   newValueReader(),
		stopping: make(chan struct{}),
		failure:  sticky.New(),
	}
	if s.logger == nil {
		s.logger = slog.New(slog.DiscardHandler)
	}
	listener, err := config.Node.Security.Listen(config.Listen)
	if err != nil {
		return nil, err
	}
	s.listener = listener
	if err := s.open(config); err != nil {
		_ = listener.Close()
		return nil, err
	}
	s.metrics = newMetrics(s.node, config.Node.Security.TLS)
	handler := s.metrics.observe(s.routes())
	s.http = nodesvc.NewServer(handler, s.logger)
	s.node.ServePublic(handler)
	s.http.ReadTimeout, s.http.WriteTimeout = bodyTimeout, bodyTimeout
	s.running.Go(s.serve)
	s.running.Go(s.watch)
	return s, nil
}

// open opens the store, then the node with the store as its service.
func (s *Server) open(config Config) (err error) {
	if s.store, err = openStore(config, s.logger); err != nil {
		return err
	}
	own := config.node()
	own.Kind, own.Service, own.Healthy = api.KindKV, s.store, s.store.ProbeSparingly
	if own.Advertise == "" {
		own.Advertise = s.listener.Addr().String()
	}
	if own.Logger == nil {
		own.Logger = s.logger
	}
	if config.Store == StoreMemory {
		own.DataDir = ""
	}
	if s.node, err = node.Open(own); err != nil {
		return errors.Join(err, s.store.Close())
	}
	s.store.node.Store(s.node)
	return nil
}

func (s *Server) serve() {
	if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		s.failure.Set(fmt.Errorf("cannot serve on %s: %w", s.Addr(), err))
	}
}

// watch fails the server when the node or the store has failed.
func (s *Server) watch() {
	select {
	case <-s.node.Done():
		s.failure.Set(s.node.Err())
	case <-s.store.Failed():
		s.failure.Set(s.store.Err())
	case <-s.stopping:
	}
}

// Addr returns the host:port on which the server listens.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Done returns a channel that is closed when the server has failed. Err then returns why, and the process should end.
func (s *Server) Done() <-chan struct{} { return s.failure.Failed() }

// Err returns why the server has failed, or nil.
func (s *Server) Err() error { return s.failure.Err() }

// Ready returns why the node serves no requests now, or nil.
func (s *Server) Ready() *api.Problem { return s.node.Ready() }

// Close leaves the ring, waits for the requests in progress and closes the store. If ctx ends before that, the store is not closed.
// The next start recovers it, and no acknowledged write is lost.
func (s *Server) Close(ctx context.Context) error {
	s.closeOnce.Do(func() { s.closeErr = s.close(ctx) })
	return s.closeErr
}

func (s *Server) close(ctx context.Context) error {
	close(s.stopping)
	leaveErr := s.node.Leave(ctx)
	shutdownErr := s.http.Shutdown(ctx)
	if shutdownErr != nil {
		_ = s.http.Close()
	}
	s.running.Wait()
	closeErr := s.node.Close(ctx) // before the store, which it uses
	if shutdownErr != nil || closeErr != nil {
		return errors.Join(leaveErr, shutdownErr, closeErr)
	}
	return errors.Join(leaveErr, s.store.Close())
}

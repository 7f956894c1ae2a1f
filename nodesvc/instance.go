package nodesvc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// Instance is a service with its node and its HTTP server. Its methods are safe for concurrent use.
type Instance struct {
	node     *Node
	service  Service
	listener net.Listener
	server   *Server
	failure  *sticky.Error

	running   sync.WaitGroup
	stopping  chan struct{} // closed by Close
	closeOnce sync.Once
	closeErr  error
}

// Start listens on an address, opens a service, and serves it as a node. It is for programs that read their own flags; package nodemain
// calls it for the others. Without Config.Advertise, the node advertises the address on which it listens.
//
// open returns the service with the state that it has on disk, if any. It may change the configuration, for example to set Healthy.
// routes returns the handler, which Start puts behind [Node.Guard].
func Start[S Service](config Config, listen string, open func(*Config) (S, error), routes func(*Node, S) http.Handler) (*Instance, error) {
	if err := config.ValidateAt(listen); err != nil {
		return nil, fmt.Errorf("cannot start the node: %w", err)
	}
	listener, err := config.Security.Listen(listen)
	if err != nil {
		return nil, err
	}
	if config.Advertise == "" {
		config.Advertise = listener.Addr().String()
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	service, err := open(&config)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open the service: %w", err), listener.Close())
	}
	config.Service = service
	node, err := Open(config)
	if err != nil {
		return nil, errors.Join(err, closeService(service), listener.Close())
	}
	handler := node.Guard(routes(node, service))
	node.ServePublic(handler)
	i := &Instance{
		node: node, service: service, listener: listener, server: NewServer(handler, config.Logger),
		failure: sticky.New(), stopping: make(chan struct{}),
	}
	i.running.Go(i.serve)
	i.running.Go(i.watch)
	return i, nil
}

func (i *Instance) serve() {
	err := i.server.Serve(i.listener)
	if !errors.Is(err, http.ErrServerClosed) {
		i.failure.Set(fmt.Errorf("cannot serve on %s: %w", i.Addr(), err))
	}
}

func (i *Instance) watch() {
	select {
	case <-i.node.Done():
		i.failure.Set(i.node.Err())
	case <-i.stopping:
	}
}

// Node returns the node.
func (i *Instance) Node() *Node { return i.node }

// Addr returns the host:port on which the server listens.
func (i *Instance) Addr() string { return i.listener.Addr().String() }

// Ready returns nil if the node can serve requests now, and otherwise the reason why not.
func (i *Instance) Ready() *api.Problem { return i.node.Ready() }

// Done returns a channel that is closed when the node or the server has failed for good. The process should then call Close, and exit with
// Err.
func (i *Instance) Done() <-chan struct{} { return i.failure.Failed() }

// Err returns why the node or the server has failed, or nil.
func (i *Instance) Err() error { return i.failure.Err() }

// Close hands the slots over, finishes the requests in progress, and closes the node. Then it closes the service, if that is an
// [io.Closer]. If ctx ends before, the service stays open, because it may still be in use. Further calls return the result of the first.
func (i *Instance) Close(ctx context.Context) error {
	i.closeOnce.Do(func() { i.closeErr = i.close(ctx) })
	return i.closeErr
}

func (i *Instance) close(ctx context.Context) error {
	leaveErr := i.node.Leave(ctx)
	shutdownErr := i.server.Shutdown(ctx)
	if shutdownErr != nil {
		_ = i.server.Close()
	}
	close(i.stopping)
	i.running.Wait()
	closeErr := i.node.Close(ctx)
	if shutdownErr != nil || closeErr != nil {
		return errors.Join(leaveErr, shutdownErr, closeErr)
	}
	return errors.Join(leaveErr, closeService(i.service))
}

func closeService(service Service) error {
	if closer, ok := service.(io.Closer); ok {
		return closer.Close()
	}
	return nil
}

package sidecar

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/forward"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// Sidecar is a node that forwards requests to a service.
type Sidecar struct {
	env      *environment
	mode     mode
	node     *node.Node
	listener net.Listener
	http     *nodesvc.Server
	admin    *adminPort // nil: there is none

	stopRun   context.CancelFunc // ends the goroutines of the mode
	closeOnce sync.Once
	closeErr  error
}

// Open starts a sidecar: it listens and starts the command, if there is one. It does not wait until the service is healthy. The
// node registers after that.
func Open(config Config) (*Sidecar, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("cannot open sidecar: %w", err)
	}
	s := &Sidecar{env: newEnvironment(config)}
	if err := s.listen(); err != nil {
		s.env.forwarder.Close()
		return nil, err
	}
	handler, err := s.start()
	if err != nil {
		s.closeListeners()
		s.env.forwarder.Close()
		return nil, err
	}
	s.run(handler)
	return s, nil
}

func (s *Sidecar) listen() (err error) {
	config := s.env.config
	s.listener, err = config.Node.Security.Listen(config.Listen)
	if err != nil || config.AdminListen == "" {
		return err
	}
	s.admin, err = listenAdmin(config.Node.Security, config.AdminListen)
	if err != nil {
		return errors.Join(err, s.listener.Close())
	}
	return nil
}

func (s *Sidecar) closeListeners() {
	_ = s.listener.Close()
	if s.admin != nil {
		_ = s.admin.listener.Close()
	}
}

// start opens the node, then starts the mode. If another process has the data directory, a service is running already, and start must
// not start another.
func (s *Sidecar) start() (_ http.Handler, err error) {
	s.mode, err = openMode(s.env)
	if err != nil {
		return nil, err
	}
	config := nodeConfig(s.env, s.Addr(), s.mode.attachment())
	if s.admin != nil {
		config.Meta = withMetricsURL(config.Meta, config.Security.Scheme(), s.AdminAddr())
	}
	s.node, err = node.Open(config)
	if err != nil {
		return nil, errors.Join(err, s.mode.close(true))
	}
	s.env.checker.Complete = s.node.AlarmSender.CompleteRequest
	handler, err := s.mode.start(s.node)
	if err != nil {
		return nil, errors.Join(err, s.node.Close(context.Background()), s.mode.close(true))
	}
	return handler, nil
}

// run starts all goroutines.
func (s *Sidecar) run(handler http.Handler) {
	s.http = nodesvc.NewServer(handler, s.env.logger)
	forward.TrackLogins(s.http.Server)
	s.node.ServePublic(handler)
	ctx, stop := context.WithCancel(context.Background())
	s.stopRun = stop
	s.mode.run(ctx)
	s.env.running.Go(s.serve)
	if s.admin != nil {
		s.admin.serve(s.env, s.node, s.Ready, newRegistry(s.env, s.node, s.mode.meters()))
	}
	s.env.running.Go(s.watch)
}

func (s *Sidecar) serve() {
	if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		s.env.failure.Set(fmt.Errorf("cannot serve on %s: %w", s.Addr(), err))
	}
}

// watch fails the sidecar when the node or the store has failed, or the command has ended.
func (s *Sidecar) watch() {
	failures := s.mode.failures()
	select {
	case <-failures.storeFailed:
		s.env.failure.Set(failures.storeErr())
	case <-s.node.Done():
		s.env.failure.Set(s.node.Err())
	case <-failures.commandEnded:
		s.env.failure.Set(failures.awaitExit())
	case <-s.env.stopping:
	}
}

// Addr returns the host:port on which the sidecar listens.
func (s *Sidecar) Addr() string { return s.listener.Addr().String() }

// AdminAddr returns the host:port of the admin port, or an empty string if there is none.
func (s *Sidecar) AdminAddr() string {
	if s.admin == nil {
		return ""
	}
	return s.admin.listener.Addr().String()
}

// Ready returns why the sidecar serves no requests now, or nil: the service is unhealthy, or the node is not in the ring.
func (s *Sidecar) Ready() *api.Problem {
	if err := s.env.checker.Healthy(context.Background()); err != nil {
		return api.NewProblem(api.CodeServiceUnhealthy, "%v", err)
	}
	return s.node.Ready()
}

// Done returns a channel that is closed when the sidecar has failed, or its command has ended. Err then returns why, and the
// process should end.
func (s *Sidecar) Done() <-chan struct{} { return s.env.failure.Failed() }

// Err returns why the sidecar has failed, or nil.
func (s *Sidecar) Err() error { return s.env.failure.Err() }

// Close leaves the ring, waits for the requests in progress, and stops the command. If ctx ends before that, it closes connections
// and kills the command.
func (s *Sidecar) Close(ctx context.Context) error {
	s.closeOnce.Do(func() { s.closeErr = s.close(ctx) })
	return s.closeErr
}

func (s *Sidecar) close(ctx context.Context) error {
	began := time.Now()
	close(s.env.stopping)
	defer context.AfterFunc(ctx, s.mode.abandon)()
	s.mode.beforeLeave(ctx)
	leaveErr := s.node.Leave(ctx)
	s.mode.afterLeave(ctx)
	shutdownErr := s.http.Shutdown(ctx)
	if shutdownErr != nil {
		_ = s.http.Close()
	}
	stopErr := s.mode.afterRequests(ctx, began)
	s.stopRun()
	if s.admin != nil {
		_ = s.admin.server.Close() // without waiting for requests
	}
	s.env.running.Wait()
	s.mode.stopService(ctx)
	nodeErr := s.node.Close(ctx) // may still call the hooks
	modeErr := s.mode.close(nodeErr == nil)
	s.env.forwarder.Close()
	return errors.Join(leaveErr, stopErr, shutdownErr, nodeErr, modeErr)
}

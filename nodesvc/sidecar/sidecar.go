package sidecar

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/resolver"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/guard"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/keyfiles"
	"github.com/stead-io/stead/nodesvc/internal/state/keyquery"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/memorystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/supervision/restarts"
)

// Sidecar is a node that forwards requests to a service.
type Sidecar struct {
	config    Config
	logger    *slog.Logger
	listener  net.Listener
	adminPort net.Listener
	names     *resolver.Resolver // looks up the service's name
	forwarder *forwarder         // has the connections to the service
	checker   *healthChecker
	failures  *failureWatch
	node      *node.Node
	state     *keystate.Store               // nil: the sidecar replicates no state
	databases *sqlite.Replicator            // nil: the service has none
	files     *keyfiles.Keeper              // nil: the service has no files beside its databases
	pattern   *patternCheck                 // of databases
	warnings  *filewarnings.List            // about files beside the databases; nil without these
	auditor   *audit.Auditor                // of all these files; nil without any
	memory    *memorystate.States           // nil: the service keeps nothing in memory that is replicated
	rooms     *rooms                        // nil: slots also move while they are in use
	programs  *perkey.Keeper                // nil: one service has all keys
	reported  atomic.Pointer[perkey.Keeper] // the same, for heartbeats, which begin before it is open
	releases  *releases.Host                // of programs
	queries   *keyquery.Server              // nil: no key has databases
	gate      *gate.Gate                    // nil: slots have no state
	local     *localPort                    // nil: slots have no state
	command   *supervisor                   // nil: the sidecar has not started the service
	restarter *restarts.Restarter           // of the service; nil without databases
	changes   *keyChanges                   // nil: the sidecar replicates no state
	erasures  erasures
	tunnels   tunnelCounts
	http      *nodesvc.Server
	admin     *nodesvc.Server // nil: there is no admin port

	stopChecks context.CancelFunc
	endTrial   func() // nil: no program is tried first
	running    sync.WaitGroup
	stopping   chan struct{} // closed by Close
	closeOnce  sync.Once
	closeErr   error

	failure *sticky.Error
}

// Open starts a sidecar: it listens and starts the command, if there is one. It does not wait until the service is healthy. The
// node registers after that.
func Open(config Config) (*Sidecar, error) {
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("cannot open sidecar: %w", err)
	}
	names := resolver.New(nil)
	s := &Sidecar{
		config:    config,
		logger:    config.Logger,
		names:     names,
		forwarder: newForwarder(config.Upstream, names),
		stopping:  make(chan struct{}),
		failure:   sticky.New(),
	}
	opened := false
	defer func() {
		if !opened {
			s.forwarder.close()
		}
	}()
	if s.logger == nil {
		s.logger = slog.New(slog.DiscardHandler)
	}
	s.checker = newHealthChecker(config, s.names, s.forwarder, s.logger)
	listener, err := config.Node.Security.Listen(config.Listen)
	if err != nil {
		return nil, err
	}
	s.listener = listener
	if err := s.listenAdmin(); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	if err := s.open(); err != nil {
		s.closeListeners()
		s.names.Close()
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stopChecks = stop
	if s.programs == nil {
		s.failures = s.watchFailures()
	}
	s.openQueries()
	handler := s.routes() // it completes the forwarder, which the checks use
	if s.programs == nil {
		s.running.Go(func() { s.failures.run(ctx) })
		s.running.Go(func() { s.checker.run(ctx) })
	}
	s.http = nodesvc.NewServer(handler, s.logger)
	trackLogins(s.http.Server)
	s.node.ServePublic(handler)
	if s.restarter != nil {
		s.running.Go(func() { s.restarter.Run(ctx) })
	}
	if s.changes != nil {
		s.running.Go(func() { s.changes.sweep(ctx) })
	}
	if s.config.triesFirst() {
		s.beginTrial()
	}
	s.running.Go(s.serve)
	s.serveAdmin()
	s.running.Go(s.watch)
	s.erasures.begin()
	opened = true
	return s, nil
}

// open opens the node, then starts the command. If another process has the data directory, a service is running already, and open
// must not start another.
func (s *Sidecar) open() error {
	config := s.config.node()
	config.Kind, config.Healthy = s.config.kind(), s.checker.healthy
	if config.Advertise == "" {
		config.Advertise = s.listener.Addr().String()
	}
	if config.Logger == nil {
		config.Logger = s.logger
	}
	if s.config.Hooks {
		hooks, err := s.openHooks()
		if err != nil {
			return err
		}
		config.Service, config.State = hooks, api.StateHooks
	}
	if s.config.movesWhenIdle() {
		s.rooms = newRooms(s.config)
		config.Service, config.State = s.rooms, api.StateHooks
		config.CopySlots = max(config.CopySlots, roomsCopySlots)
	}
	if s.config.replicates() {
		if err := s.openState(&config); err != nil {
			return err
		}
	}
	node, err := node.Open(config)
	if err != nil {
		return errors.Join(err, s.closeState())
	}
	s.node, s.checker.complete = node, node.AlarmSender.CompleteRequest
	if s.auditor != nil {
		s.auditor.Start(node)
	}
	if s.files != nil {
		s.files.Start(node)
	}
	if s.databases != nil {
		s.databases.Start(node)
	}
	if s.config.MemoryState {
		s.openMemory()
	}
	if s.config.keepsState() {
		if err := s.openKeepers(); err != nil {
			return errors.Join(err, node.Close(context.Background()), s.closeState())
		}
	}
	if len(s.config.Command) == 0 || s.programs != nil {
		return nil
	}
	s.command = newSupervisor(s.config, s.environment(), s.logger)
	if err := s.command.start(); err != nil {
		return errors.Join(err, s.closeLocal(), node.Close(context.Background()), s.closeState())
	}
	return nil
}

// routes passes probes to the service, and other requests only if the service is healthy and the guard accepts them.
// If slots have state, it also accepts connections of other nodes.
func (s *Sidecar) routes() http.Handler {
	s.forwarder.sameContext, s.forwarder.refused = s.gate == nil, s.noteRefusal
	plain, upgrading, internal := http.Handler(s.forwarder), s.upgradeHandler(s.forwarder), http.Handler(nil)
	if s.gate != nil {
		plain, upgrading, internal = s.gate.Handler(plain), s.gate.Handler(upgrading), s.operatorRoutes(s.node.API.Handler())
	}
	if s.config.replicates() {
		s.forwarder.ends = s.endsNow
	}
	s.node.AlarmSender.Handle(s.whileHealthy(plain))
	guarded := s.node.Guard(upgrading)
	leaving, whenHealthy := s.node.Guard(http.HandlerFunc(s.awaitHandover)), s.whileHealthy(guarded)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.node.Requests.RefuseWrongNode(w, r) {
			return
		}
		if internal != nil && strings.HasPrefix(r.URL.Path, nodesvc.InternalPrefix) {
			internal.ServeHTTP(w, r) // also while the service is unhealthy
			return
		}
		if internal != nil && api.IsReservedPath(r.URL.Path) {
			refuseReserved(w, r)
			return
		}
		if s.isProbe(r) {
			plain.ServeHTTP(w, s.bareProbe(r))
			return
		}
		if s.handsOver() {
			leaving.ServeHTTP(w, r)
			return
		}
		whenHealthy.ServeHTTP(w, r)
	})
	if internal == nil {
		return transientHandler{handler}
	}
	return handler
}

// whileHealthy passes requests on while the service is healthy.
func (s *Sidecar) whileHealthy(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := s.checker.healthy(r.Context())
		if err == nil {
			next.ServeHTTP(w, r)
			return
		}
		problem := api.NewProblem(api.CodeServiceUnhealthy, "%v", err)
		if !s.isReplaced() {
			nodesvc.WriteError(w, r, problem)
			return
		}
		s.node.Guard(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { guard.SendAgain(w, r, problem) })).ServeHTTP(w, r)
	})
}

func refuseReserved(w http.ResponseWriter, r *http.Request) {
	api.NewProblem(api.CodeNotFound, "%s is not served here: servers may take it for a path below %s, which only the sidecar may use",
		api.Truncate(r.URL.Path), nodesvc.InternalPrefix).WriteTo(w)
}

// transientHandler is the handler of a sidecar without state. It implements mux.Transient.
type transientHandler struct{ http.Handler }

// KeepsNothing implements mux.Transient.
func (transientHandler) KeepsNothing() {}

func (s *Sidecar) serve() {
	if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		s.failure.Set(fmt.Errorf("cannot serve on %s: %w", s.Addr(), err))
	}
}

// watch fails the sidecar when the node has failed or the command has ended.
func (s *Sidecar) watch() {
	var ended <-chan struct{}
	if s.command != nil {
		ended = s.command.failure.Failed()
	}
	var stateFailed <-chan struct{}
	if s.state != nil {
		stateFailed = s.state.Failed()
	}
	select {
	case <-stateFailed:
		s.failure.Set(s.state.Err())
	case <-s.node.Done():
		s.failure.Set(s.node.Err())
	case <-ended:
		s.checker.fail(s.command.exit())
		if s.memory != nil {
			s.memory.ServiceEnded()
		}
		<-s.failures.done // the next nodes learn of the suspects before they get the slots
		s.failure.Set(s.command.exit())
	case <-s.stopping:
	}
}

// Addr returns the host:port on which the sidecar listens.
func (s *Sidecar) Addr() string { return s.listener.Addr().String() }

// Done returns a channel that is closed when the sidecar has failed, or its command has ended. Err then returns why, and the
// process should end.
func (s *Sidecar) Done() <-chan struct{} { return s.failure.Failed() }

// Err returns why the sidecar has failed, or nil.
func (s *Sidecar) Err() error { return s.failure.Err() }

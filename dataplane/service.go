package dataplane

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/dataplane/internal/cachewatch"
	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/dataplane/internal/traffic"
	"github.com/stead-io/stead/internal/routing"
)

// service is what a proxy has once for each service: its ring and its hosts, its connections to nodes, and what it knows about these nodes.
// It starts and stops these parts.
type service struct {
	settings *settings
	added    api.Service // only name and id count; empty for the first service
	logger   *slog.Logger
	control  control
	leader   *cachewatch.Leader
	routes   *routing.Follower
	hosts    *hosttable.Follower

	handler    *handler
	tunnels    *tunnels
	transports *nodeconns.Transports
	health     *nodehealth.Failures
	links      *nodehealth.Links
	metrics    *metrics
	traffic    *traffic.Reporter

	server      *inbound.Server // nil before start
	tasks       sync.WaitGroup
	stopTasks   context.CancelFunc
	stopReports context.CancelFunc // stops only the tasks that a successor takes over
	aborted     chan struct{}      // closed when requests in flight are aborted
	abortOnce   sync.Once
}

// serviceConfig is what differs between the services of a proxy.
type serviceConfig struct {
	control control
	logger  *slog.Logger
	dataDir string // empty: nothing is saved
	// ring has the fields of the ring's follower that only the first service sets.
	ring routing.Config
	// added is empty for the first service.
	added api.Service
	// isRestored says that the saved list has the service.
	isRestored bool
	// isNew says that an earlier list of the proxy lacks the service. It had no hosts then, so the proxy can route others' requests
	// without its table.
	isNew bool
	// hasNews is called when a beat should be sent at once.
	hasNews func()
}

// openService gets the service's first ring and its first table of hosts. It waits for each at most Config.FirstWait, and only until the
// context ends. Only the first service can fail.
func openService(ctx context.Context, with *shared, config serviceConfig) (*service, error) {
	initial, follow := &with.settings.initial, config.ring
	follow.Control, follow.Pin, follow.Cluster = config.control, client.WithCluster, config.added.Cluster
	follow.DataDir, follow.FirstWait, follow.Logger = config.dataDir, initial.FirstWait, config.logger
	routes, err := routing.Follow(ctx, follow)
	if err != nil {
		return nil, err
	}
	s := &service{
		settings: with.settings, logger: config.logger, control: config.control, leader: cachewatch.NewLeader(initial.ID, config.control), added: config.added,
		routes: routes, tunnels: newTunnels(initial.OnMove), transports: openTransports(with, routes), links: nodehealth.NewLinks(),
		health: nodehealth.NewFailures(routes, config.logger), stopTasks: func() {}, aborted: make(chan struct{}),
	}
	s.hosts = s.openHosts(ctx, with, config)
	s.metrics = newMetrics(s)
	s.traffic = traffic.NewReporter(s.metrics.nodes.Traffic, time.Now())
	s.handler = newHandler(with, s, config)
	return s, nil
}

// openTransports returns transports that accept only nodes of the service that a ring belongs to.
func openTransports(with *shared, routes *routing.Follower) *nodeconns.Transports {
	initial := &with.settings.initial
	config := nodeconns.Config{
		Security: initial.Security.ForService(func() api.Settings { return routes.Ring().View.Settings }),
		IdleMax:  initial.UpstreamIdleMax, IdleTimeout: initial.UpstreamIdle,
		Timeouts: func() (deadline, stream time.Duration) {
			current := with.settings.current()
			return current.Deadline, current.StreamTimeout
		},
	}
	config.Security.Poller = with.poller
	if initial.Mux == MuxAuto {
		config.MuxConnections = initial.MuxConnections
	}
	return nodeconns.New(config)
}

func (s *service) openHosts(ctx context.Context, with *shared, config serviceConfig) *hosttable.Follower {
	ctx, cancel := context.WithTimeout(ctx, s.settings.initial.FirstWait)
	defer cancel()
	return hosttable.Open(ctx, hosttable.Config{
		Routes: s.routes, DataDir: config.dataDir, Seal: with.seal, HTTPS: with.ports.HTTPS != nil, Logger: s.logger,
		IsRestored: config.isRestored || s.routes.Restored() != nil, Changed: with.dispatcher.updateHosts, Revised: config.hasNews,
		Fetch: func(ctx context.Context, has api.Version) (api.DomainUpdate, error) {
			return s.control.DomainUpdate(ctx, s.settings.initial.ID, has)
		},
	})
}

// start starts the tasks. They find the service's requests in the server.
func (s *service) start(server *inbound.Server) {
	ctx, cancel := context.WithCancel(context.Background())
	reports, stopReports := context.WithCancel(ctx)
	s.server, s.stopTasks, s.stopReports = server, cancel, stopReports
	s.tasks.Go(func() { s.hosts.Run(reports) })
	checker := &nodehealth.LinkChecker{Links: s.links, Routes: s.routes, Transports: s.transports, Nodes: s.metrics.nodes}
	s.tasks.Go(func() { checker.Run(reports) })
	s.tasks.Go(func() { s.watchRings(ctx, s.transports.PrepareNames, s.tunnels.closeMoved, s.endMovedStreams) })
	down := nodehealth.DownNodesConfig{
		Routes: s.routes, Links: s.links, Transports: s.transports, EachWaiter: s.eachWaiter, Logger: s.logger,
		Deadline: func() time.Duration { return s.settings.current().Deadline },
	}
	s.tasks.Go(func() { nodehealth.WatchDownNodes(ctx, down) })
	cacheWatch := &cachewatch.Watcher{Routes: s.routes, Chooser: &s.handler.caches, Leader: s.leader, Transports: s.transports, Logger: s.logger}
	s.tasks.Go(func() { cacheWatch.Run(ctx) })
	if s.settings.initial.OnMove == OnMoveClose {
		s.tasks.Go(func() { s.endMovedCalls(ctx) })
	}
}

// watchRings calls some functions with each new ring, until the context ends.
func (s *service) watchRings(ctx context.Context, watchers ...func(*routing.Ring)) {
	changed := s.routes.Ready()
	for {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		ring := s.routes.Ring()
		for _, watch := range watchers {
			watch(ring)
		}
		changed = ring.Superseded
	}
}

// eachAttempt calls a function for each request of the service that is at a node. During a call, the request does not change its attempt.
func (s *service) eachAttempt(do func(*attempt)) {
	s.server.EachCloser(func(closer io.Closer) {
		if a, ok := closer.(*attempt); ok && a.handler == s.handler {
			do(a)
		}
	})
}

// eachWaiter calls a function for each request and tunnel of the service that is at a node.
func (s *service) eachWaiter(do func(nodehealth.Waiter)) {
	s.eachAttempt(func(a *attempt) { do(a) })
	s.tunnels.forEach(func(c *upgradedConn) { do(c) })
}

// releaseDisk leaves the service's files to another process.
func (s *service) releaseDisk() {
	s.routes.ReleaseDisk()
	s.hosts.ReleaseDisk()
}

// reclaimDisk undoes releaseDisk.
func (s *service) reclaimDisk() {
	s.routes.ReclaimDisk()
	s.hosts.ReclaimDisk()
}

// abort ends all requests and tunnels in flight.
func (s *service) abort() {
	s.abortOnce.Do(func() {
		close(s.aborted)
		s.tunnels.closeAll()
		s.transports.Close()
	})
}

// close aborts the requests, and stops the tasks.
func (s *service) close() {
	s.abort()
	s.stopTasks()
	s.tasks.Wait()
	s.routes.Close()
	if s.added.Name != "" {
		s.control.Close()
	}
}

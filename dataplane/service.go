package dataplane

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/dataplane/internal/cachewatch"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/dataplane/internal/nodestats"
	"github.com/stead-io/stead/dataplane/internal/traffic"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/http/poller"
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

	handler    *forward.Handler
	transports *nodeconns.Transports
	health     *nodehealth.Failures
	links      *nodehealth.Links
	nodes      *nodestats.Metrics
	traffic    *traffic.Reporter
	caches     caches.Chooser

	tasks       sync.WaitGroup
	stopTasks   context.CancelFunc // nil before start
	stopReports context.CancelFunc // stops only the tasks that a successor takes over
	abortOnce   sync.Once
}

// shared is what all services of a proxy use.
type shared struct {
	settings   *settings
	poller     *poller.Poller
	seal       *domains.Seal // nil without Config.SealKey
	dispatcher *forward.Dispatcher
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
	// isNew is as in forward.Service.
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
		routes: routes, transports: openTransports(with, routes), health: nodehealth.NewFailures(routes, config.logger), links: nodehealth.NewLinks(),
		nodes: nodestats.New(routes.Ring),
	}
	s.hosts = s.openHosts(ctx, with, config)
	s.traffic = traffic.NewReporter(s.nodes.Traffic, time.Now())
	s.handler = with.dispatcher.NewHandler(forward.Service{
		AddedName: s.added.Name, IsNew: config.isNew, Logger: s.logger, Routes: routes, Hosts: s.hosts, Transports: s.transports, Health: s.health,
		Nodes: s.nodes, Traffic: s.traffic, Caches: &s.caches, Leader: s.leader, Relay: s.control.Relay,
	})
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
		Routes: s.routes, DataDir: config.dataDir, Seal: with.seal, HTTPS: s.settings.initial.HTTPSListen != "", Logger: s.logger,
		IsRestored: config.isRestored || s.routes.Restored() != nil, Changed: with.dispatcher.UpdateHosts, Revised: config.hasNews,
		Fetch: func(ctx context.Context, has api.Version) (api.DomainUpdate, error) {
			return s.control.DomainUpdate(ctx, s.settings.initial.ID, has)
		},
	})
}

// start starts the tasks. They find the service's requests in the server.
func (s *service) start(server *inbound.Server) {
	ctx, cancel := context.WithCancel(context.Background())
	reports, stopReports := context.WithCancel(ctx)
	s.stopTasks, s.stopReports = cancel, stopReports
	s.handler.Start(ctx, &s.tasks, server)
	s.tasks.Go(func() { s.hosts.Run(reports) })
	checker := &nodehealth.LinkChecker{Links: s.links, Routes: s.routes, Transports: s.transports, Nodes: s.nodes}
	s.tasks.Go(func() { checker.Run(reports) })
	down := nodehealth.DownNodesConfig{
		Routes: s.routes, Links: s.links, Transports: s.transports, EachWaiter: s.handler.EachWaiter, Logger: s.logger,
		Deadline: func() time.Duration { return s.settings.current().Deadline },
	}
	s.tasks.Go(func() { nodehealth.WatchDownNodes(ctx, down) })
	cacheWatch := &cachewatch.Watcher{Routes: s.routes, Chooser: &s.caches, Leader: s.leader, Transports: s.transports, Logger: s.logger}
	s.tasks.Go(func() { cacheWatch.Run(ctx) })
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
		s.handler.Abort()
		s.transports.Close()
	})
}

// close aborts the requests, and stops the tasks.
func (s *service) close() {
	s.abort()
	if s.stopTasks != nil {
		s.stopTasks()
	}
	s.tasks.Wait()
	s.routes.Close()
	if s.added.Name != "" {
		s.control.Close()
	}
}

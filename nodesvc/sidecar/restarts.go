package sidecar

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite"
	"github.com/stead-io/stead/nodesvc/internal/supervision/restarts"
)

// flushMax is how long a restart waits until the last writes of the former process are replicated or set aside.
const flushMax = 30 * time.Second

// withRestarts wraps the keeper of the databases, so that the service is restarted when its memory may be outdated.
func withRestarts(databases gate.Keeper, service restartedService, node *node.Node) *restarts.Restarter {
	env := service.env
	config := restarts.Config{
		Keeper: databases, Files: service.databases, Slots: &servedSlots{node: node},
		Caches: env.config.guardsCaches(), Grace: env.config.MoveGrace, Stopping: env.stopping, Logger: env.logger,
	}
	if len(env.config.Command) > 0 {
		config.Service = service
		service.followCaches()
	}
	return restarts.New(config)
}

// guardsCaches reports whether the service is restarted before it gets a key of which it may have outdated rows.
func (c Config) guardsCaches() bool { return len(c.Command) > 0 && (c.Caches == nil || *c.Caches) }

// cachesAll reports whether the service may also have rows of keys for which it has had no request.
func (c Config) cachesAll() bool { return c.Caches != nil && *c.Caches }

// restartedService implements restarts.Service.
type restartedService struct {
	env       *environment
	service   *service
	databases *sqlite.Replicator
}

// followCaches is called before a process starts. A service with caches may save them at any time, not only at its end.
func (s restartedService) followCaches() {
	s.databases.FollowProcess(s.env.config.cachesAll())
	if s.env.config.guardsCaches() {
		s.databases.Fence()
	}
}

// Stop implements restarts.Service.
func (s restartedService) Stop(ctx context.Context) {
	s.env.checker.Pause()
	s.databases.Fence()
	s.service.terminate(ctx)
	if ctx.Err() != nil {
		return // the command keeps its time: Close stops it
	}
	s.service.kill(ctx)
	s.service.onEnd()
	ctx, cancel := context.WithTimeout(ctx, flushMax)
	defer cancel()
	if err := s.databases.Flush(ctx); err != nil {
		s.env.logger.Warn("cannot settle what the service has saved at its end", "error", err)
	}
}

// Start implements restarts.Service. If the command cannot start, the sidecar fails, as it does when the command ends.
func (s restartedService) Start(ctx context.Context) {
	s.followCaches()
	if s.service.hasEnded() {
		return
	}
	if err := s.service.command.Start(); err == nil {
		s.env.checker.Resume(ctx, s.service.ended)
	}
}

// servedSlots implements restarts.Slots.
type servedSlots struct {
	node *node.Node

	counted *ring.View
	count   int
}

// Served implements restarts.Slots. It counts once for each version of the ring.
func (s *servedSlots) Served() int {
	view := s.node.View()
	if view == s.counted {
		return s.count
	}
	s.counted, s.count = view, 0
	self := view.Table.IndexOf(s.node.ID())
	for slot := range view.Table.Bits.Slots() {
		if self != ring.NoNode && view.Table.Primary(ring.Slot(slot)) == self {
			s.count++
		}
	}
	return s.count
}

// AwaitMove implements restarts.Slots.
func (s *servedSlots) AwaitMove(r *gate.Request) error {
	return awaitMove(r.HTTP.Context(), s.node, r.Key, api.NewProblem(api.CodeDraining, "the node stops, and its service is not restarted for this request"))
}

// Patience implements restarts.Slots. A proxy sends no request without a key again, so such a request waits for as long as it lasts.
func (s *servedSlots) Patience(r *gate.Request) (context.Context, context.CancelFunc) {
	if r.Key == nil {
		return context.WithCancel(r.HTTP.Context())
	}
	return s.node.Requests.Patience(r.HTTP)
}

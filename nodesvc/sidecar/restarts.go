package sidecar

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/gate"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/restarts"
	"github.com/stead-io/stead/nodesvc/sqlite"
)

// flushMax is how long a restart waits until the last writes of the former process are replicated or set aside.
const flushMax = 30 * time.Second

// withRestarts wraps the keeper of the databases, so that the service is restarted when its memory may be outdated.
func (s *Sidecar) withRestarts(databases gate.Keeper) gate.Keeper {
	config := restarts.Config{
		Keeper: databases, Files: keyStates{s.databases, s.node}, Slots: &servedSlots{node: s.node},
		Caches: s.config.Caches, Grace: s.config.MoveGrace, Stopping: s.stopping, Logger: s.logger,
	}
	if len(s.config.Command) > 0 {
		config.Service = restartedService{s}
	}
	s.restarter = restarts.New(config)
	s.fenceCaches(s.databases.State())
	return s.restarter
}

// fenceCaches is called before a process starts. A service with caches may save them at any time, not only at its end.
func (s *Sidecar) fenceCaches(known uint64) {
	if !s.config.Caches {
		known = 0
	}
	s.databases.Fence(known)
}

// restartedService implements restarts.Service.
type restartedService struct{ *Sidecar }

// Stop implements restarts.Service.
func (s restartedService) Stop(ctx context.Context, known uint64) {
	s.checker.pause()
	s.databases.Fence(known)
	if s.command.current.Terminate(ctx, s.config.StopTimeout); ctx.Err() != nil {
		return // the command keeps its time: Close stops it
	}
	s.command.stop(ctx, 0)
	if s.memory != nil {
		s.memory.ServiceEnded()
	}
	ctx, cancel := context.WithTimeout(ctx, flushMax)
	defer cancel()
	if err := s.databases.Flush(ctx); err != nil {
		s.logger.Warn("cannot settle what the service has saved at its end", "error", err)
	}
}

// Start implements restarts.Service. If the command cannot start, the sidecar fails, as it does when the command ends.
func (s restartedService) Start(ctx context.Context, known uint64) {
	s.fenceCaches(known)
	if !s.command.hasEnded() && s.command.start() == nil {
		s.checker.resume(ctx, s.command.failure.Failed())
	}
}

// keyStates implements restarts.Files.
type keyStates struct {
	*sqlite.Replicator
	node *nodesvc.Node
}

// StateOf implements restarts.Files.
func (k keyStates) StateOf(r *gate.Request) (uint64, error) {
	hold, err := k.node.BeginHold(r.HTTP.Context(), r.Key)
	if err != nil {
		return 0, err
	}
	defer hold.Release()
	visit, err := k.Enter(hold.Context(), r.Slot, r.Key)
	if err != nil {
		return 0, err
	}
	defer visit.Leave()
	return visit.State(), nil
}

// servedSlots implements restarts.Slots.
type servedSlots struct {
	node *nodesvc.Node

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

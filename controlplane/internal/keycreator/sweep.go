package keycreator

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/controlplane/internal/nodeclient"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// sweepDelay is how long a creation is left to its request. Settling it earlier is correct too, but makes the request begin again.
	sweepDelay = 2 * time.Second
	// sweepTimeout limits one round, so that a slot without a node does not hold up the creations of other slots.
	sweepTimeout = 5 * time.Second
)

// Sweep ends the creations that no request has ended, until ctx ends. It begins with those of earlier leaders.
func Sweep(ctx context.Context, replica Replica, proposer Proposer, client *nodeclient.Client, logger *slog.Logger) {
	s := &sweeper{replica: replica, proposer: proposer, client: client, logger: logger}
	for due := replica.State().Tenants().OpenCreations(); ctx.Err() == nil; due = s.awaitDue(ctx) {
		s.settleAll(ctx, due)
	}
}

type sweeper struct {
	replica  Replica
	proposer Proposer
	client   *nodeclient.Client
	logger   *slog.Logger
}

// awaitDue waits until there are creations, and returns those that are still open after sweepDelay.
func (s *sweeper) awaitDue(ctx context.Context) []tenants.OpenCreation {
	changed := s.replica.Changed()
	seen := s.replica.State().Tenants().OpenCreations()
	if len(seen) == 0 {
		select {
		case <-changed:
		case <-ctx.Done():
		}
		return nil
	}
	if pace.Sleep(ctx, sweepDelay) != nil {
		return nil
	}
	state := s.replica.State()
	return slices.DeleteFunc(slices.Clone(seen), func(earlier tenants.OpenCreation) bool {
		open, _ := state.Tenants().OpenCreationOf(earlier.Key)
		return open.Life != earlier.Life
	})
}

func (s *sweeper) settleAll(ctx context.Context, due []tenants.OpenCreation) {
	if len(due) == 0 {
		return
	}
	nodes, err := s.client.Nodes(ctx)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	var settling sync.WaitGroup
	defer settling.Wait()
	for _, open := range due {
		settling.Go(func() {
			if isCreated, err := settle(ctx, nodes, s.proposer, open); err == nil { // otherwise the next round tries again
				s.logger.Info("ended the creation of a key", "change", open.Change, "created", isCreated)
			}
		})
	}
}

package replication

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// HandOverAll hands over every slot that another replica in sync can take, before the node stops. It returns when no such slot is
// left, or ctx ends.
func (e *Engine) HandOverAll(ctx context.Context) error {
	e.delayLimit.set(ctx)
	e.leaving.Store(true)
	tick := time.NewTicker(reconcileInterval)
	defer tick.Stop()
	for {
		left := 0
		e.slots.each(func(s *slot) {
			if s.canHandOver() {
				left++
			}
		})
		if left == 0 {
			return e.Err()
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("cannot hand over %d slots in time: %w", left, ctx.Err())
		case <-e.Failed():
			return e.Err()
		case <-tick.C:
		}
	}
}

// canHandOver reports whether this store is primary and another one can take over. If so, the slot is reconciled.
func (s *slot) canHandOver() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.primary == nil || s.engine.options.Control == nil {
		return false
	}
	_, found := s.primary.pickSuccessor()
	if !found && s.primary.handover == nil && !s.primary.expectsSuccessor(time.Now()) {
		return false
	}
	s.engine.reconciles.add(s)
	return true
}

// expectsSuccessor reports whether another replica in sync is up again, and about to answer.
func (p *primary) expectsSuccessor(now time.Time) bool {
	return slices.ContainsFunc(p.slot.config.Others(), func(replica api.Replica) bool {
		is := p.replicaStatus(replica, now)
		hasAnswered := is.Known && p.replicas.follows(replica)
		return p.engine.cluster.isUp(replica) && !hasAnswered && !is.Silent && !is.Leaving
	})
}

// restartTime is how long a node that has stopped as intended stays in the in-sync set of a slot without requests. If it is back
// by then, it has missed nothing, and the slot's configuration need not change.
const restartTime = 10 * time.Second

// goesOnWithout reports whether a replica on a node that has stopped as intended is to leave the in-sync set: a request waits for
// it, or the slot cannot open without it. If the slot then took no writes, the request waits as for any silent replica.
func (p *primary) goesOnWithout(r *progress) bool {
	s := p.slot
	return p.engine.cluster.hasLeft(r.replica.Node) && (p.isInUse() || !p.open) &&
		len(s.config.ISR) > p.engine.cluster.minInSync() && !p.engine.leaving.Load() // if all nodes stop, in-sync sets stay as they are
}

// awaitsReturn reports whether nothing is to be done about a replica but to wait until its node, which has stopped as intended, is
// back. A slot that a stopping node has got from another one does not open without that one: all nodes may be stopping, and either
// of the two may be the first to return.
func (p *primary) awaitsReturn(r *progress, now time.Time) bool {
	switch {
	case !p.engine.cluster.hasLeft(r.replica.Node):
		return false
	case !p.open:
		return p.engine.leaving.Load()
	default:
		return !p.isInUse() && !isOverdue(r.owesSince, now, restartTime)
	}
}

// reconcileStopped reconciles the slots that have a replica on a node which has stopped as intended: it may have been away for too
// long.
func (e *Engine) reconcileStopped() {
	if !e.cluster.anyLeft() {
		return
	}
	e.slots.lockEach(func(s *slot) {
		if s.primary != nil && slices.ContainsFunc(s.config.ISR, func(r api.Replica) bool { return e.cluster.hasLeft(r.Node) }) {
			e.reconciles.add(s)
		}
	})
}

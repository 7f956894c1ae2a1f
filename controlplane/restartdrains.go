package controlplane

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/control/planner"
)

// drainLeases has a lease for each draining node. If the node drains for a restart, the leader undrains it when its lease ends. So no error,
// interrupt or crash of the program that restarts it can leave it drained. A new leader gives each node a new lease.
type drainLeases struct {
	mu     sync.Mutex
	byNode map[api.NodeID]drainLease
}

// drainLease ends at a time, or when the node has registered again.
type drainLease struct {
	end     time.Time
	session api.SessionID
}

// RenewDrain renews the lease of a node that drains for a restart.
func (b *beats) RenewDrain(id api.NodeID) {
	if leader := b.local.leading.Load(); leader != nil {
		leader.drains.renew(id)
	}
}

// renew forgets a lease, so that the next round gives the node a new one.
func (d *drainLeases) renew(id api.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.byNode, id)
}

// ended returns the draining nodes whose leases have ended, and forgets these leases. That of a node which is stopping goes on.
func (d *drainLeases) ended(nodes []*ringstate.Node, isStopping func(*ringstate.Node) bool, now time.Time) (ended []*ringstate.Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := make(map[api.NodeID]drainLease)
	for _, node := range nodes {
		lease, isKnown := d.byNode[node.ID()]
		switch {
		case !node.Draining:
		case !isKnown:
			next[node.ID()] = drainLease{end: now.Add(api.RestartDrainLease), session: node.Session}
		case lease.session != node.Session:
			ended = append(ended, node)
		case now.Before(lease.end) || isStopping(node):
			next[node.ID()] = lease
		default:
			ended = append(ended, node)
		}
	}
	d.byNode = next
	return ended
}

// endRestartDrains undrains the nodes that have restarted, or that nobody is about to restart any more.
func (l *leader) endRestartDrains(ctx context.Context, now time.Time) {
	state := l.local.State()
	if state.Settings.State != api.StateHooks {
		return
	}
	for _, node := range l.drains.ended(state.Nodes.List(), l.isStopping, now) {
		if planner.DrainsForRestart(state, node.ID()) {
			l.endRestartDrain(ctx, node.ID())
		}
	}
}

func (l *leader) isStopping(node *ringstate.Node) (isStopping bool) {
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) { isStopping = nodes.Stopping(node.ID()) })
	return isStopping && node.Status != api.NodeDown
}

func (l *leader) endRestartDrain(ctx context.Context, id api.NodeID) {
	l.proposer.proposeTaskExclusive(ctx, func(state *fsm.State) fsm.Command {
		if !planner.DrainsForRestart(state, id) {
			return nil // an operator has just taken it over
		}
		return ringstate.Drain{Node: id}
	})
	l.proposer.proposeTaskExclusive(ctx, func(state *fsm.State) fsm.Command { return planner.CancelWaitingDrain(state, id) })
}

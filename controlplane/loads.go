package controlplane

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/liveness"
)

// loadsAgeMax is how long a sum of the loads serves all readers.
const loadsAgeMax = time.Second

// loadWindow has what the nodes have reported to this leader about their slots. A new leader starts without it.
type loadWindow struct {
	mu     sync.Mutex
	window balance.Window
	sum    *balance.Loads // may be nil
	summed time.Time
}

func (b *beats) recordLoad(id api.NodeID, report *api.LoadReport, now time.Time) {
	if leader := b.local.leading.Load(); leader != nil && report != nil {
		leader.loads.mu.Lock()
		defer leader.loads.mu.Unlock()
		leader.loads.window.Record(id, *report, now)
	}
}

// Loads sums up what the nodes have reported about their slots. The result must not be changed.
func (b *beats) Loads(now time.Time) (*balance.Loads, *api.Problem) {
	leader := b.local.leading.Load()
	if leader == nil {
		return nil, noLeader()
	}
	return leader.sumLoads(b.local.State(), now), nil
}

func (l *leaderState) sumLoads(state *fsm.State, now time.Time) *balance.Loads {
	w := &l.loads
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.sum != nil && now.Sub(w.summed) < loadsAgeMax && len(w.sum.Slots) == state.Slots.Count() {
		return w.sum
	}
	w.sum, w.summed = w.window.Sum(state.Slots.Count(), now), now
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		for _, node := range state.Nodes.List() {
			id := node.Registration.ID
			if store := nodes.StoreOf(id, node.Session); store != nil && store.HasDisk() {
				w.sum.Disks[id] = balance.Disk{IsKnown: true, Used: store.Used, Room: store.Room}
			}
		}
	})
	return w.sum
}

// balanceLoad begins a round that evens out the load, if one is due.
func (l *leader) balanceLoad(ctx context.Context, now time.Time) {
	state := l.local.State()
	if now.Sub(l.balanced) < api.LoadInterval || state.Settings.Balance != api.BalanceLoad {
		return
	}
	l.balanced = now
	if round, isDue := l.balancer.Next(state, l.sumLoads(state, now), now); isDue && l.proposer.proposeTask(ctx, round.Command) {
		l.logger.Info("slots move because of their load", "reason", round.Command.Balance)
	}
}

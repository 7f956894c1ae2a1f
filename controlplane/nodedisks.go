package controlplane

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/control/planner"
)

// storesInterval is the time between two looks at what the nodes say about their stores.
const storesInterval = time.Second

// StoreOf is what a node reported last about its data directory and its disks, nil if it reports nothing.
func (b *beats) StoreOf(node *ringstate.Node) (reported *api.StoreReport) {
	if node.Damaged != "" && node.Status == api.NodeDown { // it may have told an earlier leader
		return &api.StoreReport{Damaged: node.Damaged}
	}
	b.withTrackers(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		if store := nodes.StoreOf(node.Registration.ID, node.Session); store != nil {
			reported = &store.StoreReport
		}
	})
	return reported
}

// relieveStores has other nodes take the places of nodes whose stores are damaged, or whose disks are nearly full.
func (l *leader) relieveStores(ctx context.Context, now time.Time) {
	state := l.local.State()
	if now.Sub(l.storesSeen) < storesInterval || !state.HandsOver() {
		return
	}
	l.storesSeen = now
	disks := make(map[api.NodeID]planner.Disk)
	var damaged []ringstate.MarkOut
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		for _, node := range state.Nodes.List() {
			switch store := nodes.StoreOf(node.Registration.ID, node.Session); {
			case store == nil:
			case store.Damaged != "":
				if out, isDue := markDamaged(node, store.Damaged); isDue {
					damaged = append(damaged, out)
				}
			case store.IsFresh(now):
				disks[node.Registration.ID] = planner.Disk{IsFull: store.Full != "", Since: store.Since, Room: store.Room, Used: store.Used}
			}
		}
	})
	for _, out := range damaged[:min(len(damaged), markedOutMax)] {
		l.logger.Warn("the data directory of a node is damaged; other nodes take its places", "node", out.Node)
		l.proposer.proposeTask(ctx, out)
	}
	if drain, found := planner.ForFullDisks(state, disks, now); found {
		l.logger.Warn("slots move to where disks have room", "node", drain.Node, "drained", drain.On)
		l.proposer.proposeTask(ctx, drain)
	}
}

// markDamaged returns the command for a node that has reported a damaged file. Such a node will not return with its state.
func markDamaged(node *ringstate.Node, file string) (out ringstate.MarkOut, isDue bool) {
	out = ringstate.MarkOut{Node: node.Registration.ID, Session: node.Session, Damaged: file}
	return out, node.Status == api.NodeDown && node.Damaged == ""
}

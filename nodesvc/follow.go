package nodesvc

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// savedRingDelay is how long a node that starts waits for a ring from the control plane before it uses the one on its
// disk.
const savedRingDelay = time.Second

// updateRing handles a ring from the control plane.
func (n *Node) updateRing(view *ring.View) {
	if n.Err() != nil {
		return
	}
	if layout, known := n.dir.storedLayout(); known && layout.Cluster != view.Table.Cluster && view.Table.IsEmpty() {
		n.logger.Warn("the control plane has no nodes and is not this node's cluster; waiting", "cluster", layout.Cluster,
			"control_cluster", view.Table.Cluster, "next", "restore the cluster's snapshot, or correct --control")
		return
	}
	if n.dir.isRebuilt(view.Table.Cluster, view.Settings) {
		n.fail(ErrRebuilt)
		return
	}
	if err := n.dir.bindCluster(view); err != nil {
		n.fail(err)
		return
	}
	if n.config.Service != nil {
		for _, node := range view.Table.Nodes {
			n.config.Security.Resolver.Prepare(api.HostPort(node.Address)) // before a connection to the node is needed
		}
	}
	last := n.View()
	n.ring.advance(view)
	if last != nil && last.Table.Version.Generation < view.Table.Version.Generation {
		n.membership.wake()
	}
	select {
	case <-n.ringArrived:
	default:
		close(n.ringArrived)
	}
}

// savesRings reports whether the node may start from a ring on its disk. With OnDown reset it must not: other nodes
// may have taken its slots in the meantime.
func (n *Node) savesRings() bool {
	return n.config.DataDir != "" && n.config.OnDown == api.OnDownWait
}

// savedRing returns the ring of the previous run, or nil if there is none.
func (n *Node) savedRing() *ring.View {
	view, err := n.dir.loadRing()
	if err != nil {
		n.logger.Warn("cannot read the saved ring", "error", err)
	}
	return view
}

// startFromSavedRing uses the ring of the previous run if the control plane cannot be reached.
func (n *Node) startFromSavedRing(ctx context.Context, saved *ring.View) {
	if saved == nil {
		return
	}
	grace := time.NewTimer(savedRingDelay)
	defer grace.Stop()
	select {
	case <-grace.C:
		if n.ring.advance(saved) {
			n.logger.Warn("control plane is unreachable, using the saved ring", "version", saved.Table.Version)
		}
	case <-n.ringArrived:
	case <-ctx.Done():
	}
}

// saveInterval limits how often the ring is written to disk: while slots move there are many versions per second.
const saveInterval = time.Second

// saveRings writes each new ring to disk. It runs in its own goroutine, so that a slow disk does not delay the news
// that the node has lost a slot. A ring of a new generation is written only after the node has sent its report of the
// previous one: if the node crashed before that, what only this store knows would be lost.
func (n *Node) saveRings(ctx context.Context) {
	var saved api.Version
	for {
		now := n.ring.waitFor(ctx, func(s *ringSnapshot) bool { return s.view != nil && s.former == nil && s.view.Table.Version != saved })
		if ctx.Err() != nil {
			return
		}
		if err := n.dir.saveRing(now.view); err != nil {
			n.logger.Warn("cannot save the ring", "error", err)
		}
		saved = now.view.Table.Version
		select {
		case <-time.After(saveInterval):
		case <-ctx.Done():
			return
		}
	}
}

package nodesvc

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// applySlotFeed passes configurations from the control plane to the engine.
func (n *Node) applySlotFeed(feed api.SlotFeed) {
	layout, known := n.dir.storedLayout()
	if known && feed.Cluster != layout.Cluster {
		n.logger.Error("ignoring slot configurations of another cluster", "cluster", feed.Cluster)
		return
	}
	if n.dir.isRebuilt(feed.Cluster, feed.Settings) {
		n.fail(ErrRebuilt)
		return
	}
	n.replicator.Load().engine.ApplyConfigs(feed)
}

// applyRings derives the engine's slot configurations from each new ring: with state none there are no others.
func (n *Node) applyRings(ctx context.Context, slots engine) {
	self := api.Replica{Node: n.config.ID, Store: n.registration.StoreID}
	var applied *ring.View
	for {
		now := n.ring.waitFor(ctx, func(s *ringSnapshot) bool { return s.view != nil && s.view != applied })
		if ctx.Err() != nil {
			return
		}
		slots.ApplyConfigs(feedOf(applied, now.view, self))
		applied = now.view
	}
}

// feedOf returns the configurations of the slots that changed between two rings. It contains all slots if there was
// no last ring, or one of another generation. The primary is the only in-sync replica of each slot. The feed lists no
// nodes, because the node needs no connections to them.
func feedOf(last, next *ring.View, self api.Replica) api.SlotFeed {
	table := next.Table
	feed := api.SlotFeed{
		Cluster:  table.Cluster,
		Version:  table.Version,
		Cursor:   api.SlotCursor{Generation: table.Version.Generation, Index: table.Version.Number},
		Full:     last == nil || last.Table.Version.Generation != table.Version.Generation,
		Settings: next.Settings,
	}
	for slot := range table.Epochs {
		if feed.Full || last.Table.Epochs[slot] != table.Epochs[slot] {
			feed.Slots = append(feed.Slots, configOf(table, api.Slot(slot), self))
		}
	}
	return feed
}

// configOf returns the configuration that a ring implies for a slot.
func configOf(table *ring.Table, slot api.Slot, self api.Replica) api.SlotConfig {
	config := api.SlotConfig{Slot: slot, Epoch: table.Epochs[slot]}
	if primary, held := table.Node(table.Primary(slot)); held {
		config.Primary = primary.ID
		config.Want = []api.NodeID{primary.ID}
		config.ISR = []api.Replica{{Node: primary.ID}}
		if primary.ID == self.Node {
			config.ISR = []api.Replica{self}
		}
	}
	return config
}

package nodesvc

import (
	"context"
	"log/slog"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// configFeeder passes the configurations of slots to the engine.
type configFeeder struct {
	engine engine
	dir    *dataDir
	life   *lifecycle
	logger *slog.Logger
}

// applyFeed passes configurations from the control plane to the engine.
func (f *configFeeder) applyFeed(feed api.SlotFeed) {
	layout, known := f.dir.storedLayout()
	if known && feed.Cluster != layout.Cluster {
		f.logger.Error("ignoring slot configurations of another cluster", "cluster", feed.Cluster)
		return
	}
	if f.dir.isRebuilt(feed.Cluster, feed.Settings) {
		f.life.fail(ErrRebuilt)
		return
	}
	f.engine.ApplyConfigs(feed)
}

// applyRings derives the engine's slot configurations from each new ring: with state none there are no others.
func (f *configFeeder) applyRings(ctx context.Context, rings *ringHolder, self api.Replica) {
	var applied *ring.View
	for {
		now := rings.waitFor(ctx, func(s *knownRing) bool { return s.view != nil && s.view != applied })
		if ctx.Err() != nil {
			return
		}
		f.engine.ApplyConfigs(feedOf(applied, now.view, self))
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

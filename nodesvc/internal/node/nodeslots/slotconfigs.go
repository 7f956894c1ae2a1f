package nodeslots

import (
	"context"
	"log/slog"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/knownring"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
)

// ConfigFeeder passes the configurations of slots to the engine.
type ConfigFeeder struct {
	Engine  Engine
	Watcher Watcher // may be nil
	Self    api.Replica
	Dir     *datadir.Dir
	Life    *lifecycle.Lifecycle
	Logger  *slog.Logger
}

// Watcher is a service that may also have state that is not the cluster's. It has to know of which slots the state is.
type Watcher interface {
	// Opened gets the slots that the store has at its start, before another node can send one.
	Opened([]api.Slot) error
	// Assigned gets slots before the node becomes their primary. It may get a slot again.
	Assigned([]api.Slot) error
}

// ReportOpened tells the Watcher of the slots in the store.
func (f *ConfigFeeder) ReportOpened() {
	if f.Watcher == nil {
		return
	}
	var slots []api.Slot
	for _, held := range f.Engine.Slots() {
		slots = append(slots, held.Slot)
	}
	f.warnIfUnrecorded(f.Watcher.Opened(slots))
}

func (f *ConfigFeeder) reportAssigned(feed api.SlotFeed) {
	if f.Watcher == nil {
		return
	}
	var slots []api.Slot
	for _, config := range feed.Slots {
		if config.PrimaryReplica() == f.Self {
			slots = append(slots, config.Slot)
		}
	}
	f.warnIfUnrecorded(f.Watcher.Assigned(slots))
}

// warnIfUnrecorded only logs, because a node with a full disk must still serve its slots and hand them over.
func (f *ConfigFeeder) warnIfUnrecorded(err error) {
	if err != nil {
		f.Logger.Warn("cannot record which slots the node has", "error", err)
	}
}

// ApplyFeed passes configurations from the control plane to the engine.
func (f *ConfigFeeder) ApplyFeed(feed api.SlotFeed) {
	layout, known := f.Dir.StoredLayout()
	if known && feed.Cluster != layout.Cluster {
		f.Logger.Error("ignoring slot configurations of another cluster", "cluster", feed.Cluster)
		return
	}
	if f.Dir.IsRebuilt(feed.Cluster, feed.Settings) {
		f.Life.Fail(datadir.ErrRebuilt)
		return
	}
	f.reportAssigned(feed)
	f.Engine.ApplyConfigs(feed)
}

// ApplyRings derives the engine's slot configurations from each new ring: with state none there are no others. The engine deletes the slots
// that have another primary, so after a restore it gets only the rings that follow the node's report.
func (f *ConfigFeeder) ApplyRings(ctx context.Context, rings *knownring.Holder) {
	var applied *ring.View
	for {
		now := rings.WaitFor(ctx, func(s *knownring.Ring) bool { return s.IsDecided() && s.View != applied })
		if ctx.Err() != nil {
			return
		}
		f.Engine.ApplyConfigs(feedOf(applied, now.View, f.Self))
		applied = now.View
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

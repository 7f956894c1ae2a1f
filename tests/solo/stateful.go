package solo

import (
	"context"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// other is a node that gets slots, and never runs.
var other = api.Replica{Node: "other", Store: "0123456789abcdef0123456789abcdef"}

// Stateful is a Control for a cluster whose slots have state. It can also give slots to another node.
type Stateful struct {
	*Control
	stores chan api.StoreID // receives the node's store when it registers

	mu     sync.Mutex
	feed   api.SlotFeed // the last one
	onFeed func(api.SlotFeed)
	onView func(*ring.View)
}

// NewStateful makes the control plane of a cluster with a state. It panics if the changes make the settings invalid.
func NewStateful(state api.State, changes ...func(*api.Settings)) *Stateful {
	control, err := New("header:X-Shard-Key")
	if err != nil {
		panic(err)
	}
	settings := control.view.Settings
	settings.State = state
	for _, change := range changes {
		change(&settings)
	}
	control.view, err = ring.NewView(settings, control.view.Table)
	if err != nil {
		panic(err)
	}
	return &Stateful{Control: control, stores: make(chan api.StoreID, 1)}
}

// Register accepts the node.
func (c *Stateful) Register(_ context.Context, r api.Registration) (api.RegisterResponse, error) {
	select {
	case c.stores <- r.StoreID:
	default:
	}
	return api.RegisterResponse{
		Session: "s1", BeatEvery: api.Duration(api.NodeBeatInterval), Level: api.LevelSupported,
		Cursor: api.SlotCursor{Generation: 1, Index: 10},
	}, nil
}

// Beat accepts the heartbeat.
func (*Stateful) Beat(context.Context, api.NodeID, api.Beat) (api.BeatResponse, error) {
	return api.BeatResponse{Level: api.LevelSupported}, nil
}

// Watch passes the ring on, and those of Reassign.
func (c *Stateful) Watch(ctx context.Context, from *ring.View, onView func(*ring.View)) error {
	c.mu.Lock()
	c.onView = onView
	c.mu.Unlock()
	return c.Control.Watch(ctx, from, onView)
}

// WatchSlots gives the node all slots when it has registered.
func (c *Stateful) WatchSlots(ctx context.Context, onFeed func(api.SlotFeed)) error {
	select {
	case store := <-c.stores:
		c.mu.Lock()
		c.feed, c.onFeed = c.firstFeed(store), onFeed
		onFeed(c.feed)
		c.mu.Unlock()
	case <-ctx.Done():
	}
	<-ctx.Done()
	return ctx.Err()
}

func (c *Stateful) firstFeed(store api.StoreID) api.SlotFeed {
	table := c.view.Table
	feed := api.SlotFeed{
		Cluster: table.Cluster, Version: table.Version, Cursor: api.SlotCursor{Generation: 1, Index: 11}, Full: true,
		Settings: c.view.Settings, Nodes: []api.SlotNode{{ID: Node, Address: "127.0.0.1:1", Store: store, Status: api.NodeUp}},
	}
	for slot, epoch := range table.Epochs {
		feed.Slots = append(feed.Slots, configOf(api.Slot(slot), epoch, api.Replica{Node: Node, Store: store}))
	}
	return feed
}

func configOf(slot api.Slot, epoch api.Epoch, primary api.Replica) api.SlotConfig {
	return api.SlotConfig{Slot: slot, Epoch: epoch, Primary: primary.Node, Want: []api.NodeID{primary.Node}, ISR: []api.Replica{primary}}
}

// TakeAway gives a slot to another node, as a failover does. The node serves its slots, and takes a moment to notice.
func (c *Stateful) TakeAway(slot api.Slot) {
	c.sendFeed(func(feed *api.SlotFeed) {
		feed.Nodes = append(feed.Nodes[:1:1], api.SlotNode{ID: other.Node, Address: "127.0.0.1:1", Store: other.Store, Status: api.NodeUp})
		feed.Slots = []api.SlotConfig{configOf(slot, 9, other)}
	})
}

// Reassign sends a ring in which the other node has one slot.
func (c *Stateful) Reassign(slot api.Slot) error {
	table := *c.view.Table
	table.Version.Number++
	owner := table.Nodes[0]
	owner.ID = other.Node
	table.Nodes, table.Owners = append(table.Nodes[:1:1], owner), slices.Clone(table.Owners)
	table.Owners[int(slot)*table.Replicas] = 1
	view, err := ring.NewView(c.view.Settings, &table)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onView(view)
	return nil
}

// SetMinInSync has the cluster want two replicas, and require some of them for a write.
func (c *Stateful) SetMinInSync(replicas int) {
	c.sendFeed(func(feed *api.SlotFeed) { feed.Settings.Replicas, feed.Settings.MinInSync = 2, replicas })
}

func (c *Stateful) sendFeed(change func(*api.SlotFeed)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.feed.Cursor.Index++
	c.feed.Full, c.feed.Slots = false, nil
	change(&c.feed)
	c.onFeed(c.feed)
}

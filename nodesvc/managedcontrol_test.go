package nodesvc_test

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// managedControl is a minimal control plane for managed state. Once the expected number of nodes has registered, the
// first one is the primary of all slots and the others are in sync. After that it decides on the nodes' proposals.
type managedControl struct {
	view   *ring.View
	expect int

	mu      sync.Mutex
	nodes   []api.SlotNode
	configs []api.SlotConfig
	updated []uint64 // index of the last change of each slot
	index   uint64
	changed chan struct{}
	lost    map[api.NodeID][]api.NodeID // what each node's last beat said about its connections
	level   int                         // of the cluster
	onBeat  func(api.Beat)              // nil: nothing
}

func newManagedControl(expect int) *managedControl {
	settings := api.Settings{
		Service: "counters", State: api.StateManaged, Keys: []string{"header:X"}, NoKey: api.NoKeyReject,
		SlotBits: api.SlotBitsMin, Replicas: expect, Hash: api.HashSipHash24, HashKey: strings.Repeat("5a", 16),
	}
	table := ring.NewTable(api.ClusterID(strings.Repeat("0a", 16)), ring.Bits(settings.SlotBits), settings.Replicas)
	table.Version = api.Version{Generation: 1, Number: 1}
	view, err := ring.NewView(settings, table)
	if err != nil {
		panic(err)
	}
	return &managedControl{view: view, expect: expect, changed: make(chan struct{}), lost: make(map[api.NodeID][]api.NodeID), level: 16}
}

// change increments the index and wakes the watches. The caller must hold mu.
func (c *managedControl) change() {
	c.index++
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *managedControl) cursor() api.SlotCursor {
	return api.SlotCursor{Generation: 1, Index: c.index}
}

func (c *managedControl) Register(_ context.Context, request api.Registration) (api.RegisterResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if request.State != api.StateManaged {
		return api.RegisterResponse{}, api.NewProblem(api.CodeServiceMismatch, "")
	}
	c.nodes = append(c.nodes, api.SlotNode{ID: request.ID, Address: request.Address, Store: request.StoreID, Status: api.NodeUp})
	response := api.RegisterResponse{Session: api.SessionID(request.Nonce), BeatEvery: api.Duration(api.NodeBeatInterval), Cursor: c.cursor(), Level: c.level}
	c.change()
	if len(c.nodes) == c.expect {
		c.assignSlots()
	}
	return response, nil
}

// assignSlots makes the first node the primary of all slots.
func (c *managedControl) assignSlots() {
	config := api.SlotConfig{Epoch: 1}
	slices.SortFunc(c.nodes, func(a, b api.SlotNode) int { return strings.Compare(string(a.ID), string(b.ID)) })
	for _, node := range c.nodes {
		config.ISR = append(config.ISR, api.Replica{Node: node.ID, Store: node.Store})
		config.Want = append(config.Want, node.ID)
	}
	config.Primary = c.nodes[0].ID
	for slot := range c.view.Table.Bits.Slots() {
		config.Slot = api.Slot(slot)
		c.configs, c.updated = append(c.configs, config), append(c.updated, c.index+1)
	}
	c.change()
}

func (c *managedControl) WatchSlots(ctx context.Context, onFeed func(api.SlotFeed)) error {
	sent := uint64(0)
	for {
		c.mu.Lock()
		feed := api.SlotFeed{
			Cluster: c.view.Table.Cluster, Cursor: c.cursor(), Full: sent == 0, Settings: c.view.Settings,
			Nodes: slices.Clone(c.nodes),
		}
		for slot, config := range c.configs {
			if c.updated[slot] > sent {
				feed.Slots = append(feed.Slots, config)
			}
		}
		sent = c.index
		changed := c.changed
		c.mu.Unlock()
		onFeed(feed)
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *managedControl) ProposeSlots(_ context.Context, request api.SlotProposals) (verdicts api.ProposalResults, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range request.Proposals {
		now := &c.configs[p.Slot]
		refusal := c.decide(now, request.Node, p)
		verdicts.Verdicts = append(verdicts.Verdicts, api.ProposalResult{Config: *now, Refusal: string(refusal)})
	}
	c.change()
	verdicts.Cursor = c.cursor()
	return verdicts, nil
}

func (c *managedControl) decide(now *api.SlotConfig, by api.NodeID, p api.SlotProposal) ownership.Refusal {
	kind, _ := ownership.ParseKind(p.Kind)
	next, refusal := ownership.Decide(
		ownership.Config[api.Replica]{Epoch: now.Epoch, Primary: now.PrimaryReplica(), ISR: now.ISR},
		ownership.Proposal[api.Replica]{Kind: kind, By: c.replica(by), Base: p.Base, Primary: c.replica(p.Primary), ISR: p.ISR, Silent: p.Silent},
		ownership.ClusterState[api.Replica]{
			Replicas:   c.expect,
			Registered: func(m api.Replica) bool { return c.replica(m.Node) == m },
			Up:         func(m api.Replica) bool { return c.node(m.Node).Status == api.NodeUp },
			Wanted:     func(m api.Replica) bool { return slices.Contains(now.Want, m.Node) },
			Missing:    func(isr []api.Replica) int { return len(now.Want) - len(isr) },
		})
	if refusal == ownership.Accepted {
		now.Epoch, now.Primary, now.ISR = next.Epoch, next.Primary.Node, next.ISR
		c.updated[p.Slot] = c.index + 1
	}
	return refusal
}

func (c *managedControl) node(id api.NodeID) *api.SlotNode {
	i := slices.IndexFunc(c.nodes, func(node api.SlotNode) bool { return node.ID == id })
	if i < 0 {
		return &api.SlotNode{}
	}
	return &c.nodes[i]
}

func (c *managedControl) replica(id api.NodeID) api.Replica {
	return api.Replica{Node: id, Store: c.node(id).Store}
}

func (c *managedControl) Beat(_ context.Context, id api.NodeID, beat api.Beat) (api.BeatResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost[id] = nil
	if beat.Links != nil {
		c.lost[id] = beat.Links.Lost
	}
	if beat.Leaving {
		c.node(id).Status, c.node(id).Left = api.NodeDown, true
		c.change()
	}
	if c.onBeat != nil {
		c.onBeat(beat)
	}
	return api.BeatResponse{Level: c.level}, nil
}

// lostBy returns the nodes that a node has lost its connection with, as its last beat says.
func (c *managedControl) lostBy(id api.NodeID) []api.NodeID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lost[id]
}

func (c *managedControl) Watch(ctx context.Context, _ *ring.View, onView func(*ring.View)) error {
	onView(c.view)
	<-ctx.Done()
	return ctx.Err()
}

func (*managedControl) Report(context.Context, api.NodeID, api.SessionID, *ring.View) error {
	return nil
}
func (*managedControl) ReportSlots(context.Context, api.NodeID, api.SlotReport) error { return nil }
func (*managedControl) Node(context.Context, api.NodeID) (api.Node, error)            { return api.Node{}, nil }
func (*managedControl) Drain(context.Context, api.NodeID) (api.ChangeResponse, error) {
	return api.ChangeResponse{}, nil
}
func (*managedControl) Remove(context.Context, api.NodeID, bool) (api.ChangeResponse, error) {
	return api.ChangeResponse{}, nil
}

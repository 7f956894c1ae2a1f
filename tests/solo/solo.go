// Package solo is the control plane of a cluster of one node, for tests of services:
//
//	control, err := solo.New("path:/rooms/{key}/")
//	config.ID, config.ControlPlane = solo.Node, control // of a nodesvc.Config
//
// The node holds every slot, unless a test takes one away with a [Stateful].
package solo

import (
	"context"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Node is the id of the only node.
const Node api.NodeID = "n0"

// Control implements nodesvc.ControlPlane.
type Control struct{ view *ring.View }

// New makes the control plane of a cluster of state none with one key rule, such as "header:X-Shard-Key".
func New(keys string) (*Control, error) {
	settings := api.Settings{
		Service: "any", State: api.StateNone, Keys: []string{keys}, NoKey: api.NoKeyReject,
		SlotBits: api.SlotBitsMin, Replicas: 1, Hash: api.HashSipHash24, HashKey: strings.Repeat("0", 32),
	}
	table := ring.NewTable(api.ClusterID(strings.Repeat("0", 32)), ring.Bits(settings.SlotBits), settings.Replicas)
	table.Version = api.Version{Generation: 1, Number: 1}
	table.Nodes = []ring.Node{{ID: Node, Address: "127.0.0.1:1", Status: ring.StatusUp}}
	for slot := range table.Epochs {
		table.Epochs[slot], table.Owners[slot] = 1, 0
	}
	view, err := ring.NewView(settings, table)
	return &Control{view}, err
}

// View returns the ring.
func (c *Control) View() *ring.View { return c.view }

// SetView replaces the ring. It must be called before the node is opened.
func (c *Control) SetView(view *ring.View) { c.view = view }

// Register accepts the node.
func (*Control) Register(context.Context, api.Registration) (api.RegisterResponse, error) {
	return api.RegisterResponse{Session: "s1"}, nil
}

// Beat accepts the heartbeat.
func (*Control) Beat(context.Context, api.NodeID, api.Beat) (api.BeatResponse, error) {
	return api.BeatResponse{}, nil
}

// Report does nothing.
func (*Control) Report(context.Context, api.NodeID, api.SessionID, *ring.View) error { return nil }

// ReportSlots does nothing.
func (*Control) ReportSlots(context.Context, api.NodeID, api.SlotReport) error { return nil }

// Node returns an empty node.
func (*Control) Node(context.Context, api.NodeID) (api.Node, error) { return api.Node{}, nil }

// Drain does nothing, because no other node could take the slots.
func (*Control) Drain(context.Context, api.NodeID) (api.ChangeResponse, error) {
	return api.ChangeResponse{}, nil
}

// Remove does nothing.
func (*Control) Remove(context.Context, api.NodeID, bool) (api.ChangeResponse, error) {
	return api.ChangeResponse{}, nil
}

// Watch passes the ring on once.
func (c *Control) Watch(ctx context.Context, _ *ring.View, onView func(*ring.View)) error {
	onView(c.view)
	<-ctx.Done()
	return ctx.Err()
}

// WatchSlots sends nothing: with state none the ring decides alone.
func (*Control) WatchSlots(ctx context.Context, _ func(api.SlotFeed)) error {
	<-ctx.Done()
	return ctx.Err()
}

// ProposeSlots returns no verdicts.
func (*Control) ProposeSlots(context.Context, api.SlotProposals) (api.ProposalResults, error) {
	return api.ProposalResults{}, nil
}

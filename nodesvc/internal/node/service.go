package node

import (
	"context"
	"iter"
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
)

// The methods in this file are those that the packages around a node ask for in their interfaces.

// Update is [slotaccess.Access.Update].
func (n *Node) Update(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error) {
	return n.Access.Update(ctx, key, propose)
}

// UpdateParts is [slotaccess.Access.UpdateParts].
func (n *Node) UpdateParts(ctx context.Context, key []byte, records iter.Seq2[[]byte, error]) error {
	return n.Access.UpdateParts(ctx, key, records)
}

// UpdateAnnex is [slotaccess.Access.UpdateAnnex].
func (n *Node) UpdateAnnex(ctx context.Context, slot api.Slot, annex []byte, records iter.Seq2[[]byte, error]) error {
	return n.Access.UpdateAnnex(ctx, slot, annex, records)
}

// Read is [slotaccess.Access.Read].
func (n *Node) Read(ctx context.Context, key []byte, read func() error) error {
	return n.Access.Read(ctx, key, read)
}

// ReadSlot is [slotaccess.Access.ReadSlot].
func (n *Node) ReadSlot(ctx context.Context, slot api.Slot, read func() error) error {
	return n.Access.ReadSlot(ctx, slot, read)
}

// HoldSlot is [slotaccess.Access.HoldSlot].
func (n *Node) HoldSlot(ctx context.Context, key []byte, during func(context.Context)) error {
	return n.Access.HoldSlot(ctx, key, during)
}

// BeforeHandover is [slotaccess.Access.BeforeHandover].
func (n *Node) BeforeHandover(ctx context.Context, key []byte, do func(context.Context)) error {
	return n.Access.BeforeHandover(ctx, key, do)
}

// DelayHandover is [slotaccess.Access.DelayHandover].
func (n *Node) DelayHandover(ctx context.Context, key []byte) (*slotaccess.HandoverDelay, error) {
	return n.Access.DelayHandover(ctx, key)
}

// Epoch returns the slot's epoch, and whether this node serves the slot.
func (n *Node) Epoch(slot api.Slot) (epoch api.Epoch, serves bool) { return n.slots.Epoch(slot) }

// Slots returns the slots that the node serves, in ascending order.
func (n *Node) Slots() []nodeslots.Info { return n.slots.Served() }

// WouldWriteAlone is [nodeslots.Slots.WouldWriteAlone].
func (n *Node) WouldWriteAlone(slot api.Slot) bool { return n.slots.WouldWriteAlone(slot) }

// HasFullDisk is [nodeslots.Slots.HasFullDisk].
func (n *Node) HasFullDisk(slot api.Slot) bool { return n.slots.HasFullDisk(slot) }

// ID returns the node's id.
func (n *Node) ID() api.NodeID { return n.config.ID }

// View returns the newest ring that the node knows, or nil if it has received none yet.
func (n *Node) View() *ring.View { return n.slots.View() }

// Level returns the cluster's level, as far as the node knows it. It is 0 until the node has registered.
func (n *Node) Level() int { return n.Membership.Level() }

// IsRegistered reports whether the control plane has accepted the node since it was opened.
func (n *Node) IsRegistered() bool { return n.Membership.IsRegistered() }

// Owns reports whether the node serves the slot, as far as it knows. Only Update and Read make certain.
func (n *Node) Owns(slot api.Slot) bool { return n.slots.Serves(slot) }

// Guard implements the method of nodesvc.Node, which has the contract.
func (n *Node) Guard(next http.Handler) http.Handler {
	n.AlarmSender.HandleByDefault(next)
	internal, guarded := n.API.Handler(), n.Requests.Around(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.config.Service != nil && strings.HasPrefix(r.URL.Path, api.ReservedPrefix) {
			internal.ServeHTTP(w, r)
			return
		}
		guarded.ServeHTTP(w, r)
	})
}

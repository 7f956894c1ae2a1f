// Package placement says whether a request or tunnel is still at the right node after the ring has changed.
//
// It only compares rings. Its callers decide what to end, and when.
package placement

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// Placement is the node at which a request or tunnel is, and the slot that it belongs to.
type Placement struct {
	Node     upstream.Target
	IsTCP    bool // the client came to the TCP port
	Keyed    bool // it belongs to a slot
	IsPinned bool // it has the tag of its node
	Slot     api.Slot
	Epoch    api.Epoch   // by which it was routed
	Ring     api.Version // by which it was routed
}

// primary returns the primary of the slot. It returns false if there is none, or if the ring is older than the placement.
func (p *Placement) primary(in *routing.Ring) (ring.Node, bool) {
	table := in.View.Table
	if !p.Keyed || int(p.Slot) >= table.Bits.Slots() || table.Epochs[p.Slot] < p.Epoch {
		return ring.Node{}, false
	}
	return table.Node(table.Primary(p.Slot))
}

// HasMoved reports whether the slot is on another node or address according to the ring. A slot that no node holds has not moved: it
// may come back to the same node. What the proxy has sent to any node, or to a cache that is not the primary, moves when that node is drained.
// A session stays until its node has left.
func (p *Placement) HasMoved(in *routing.Ring) bool {
	if !p.Keyed && !p.IsTCP && in.Sessions != nil {
		node := in.Sessions.Node(p.Node.Node)
		return node == nil || p.hasOtherAddress(node.Node, in)
	}
	if !p.Keyed {
		return in.View.Settings.State == api.StateNone && p.isDrained(in)
	}
	owner, held := p.primary(in)
	if held && owner.ID == p.Node.Node {
		return p.hasOtherAddress(owner, in)
	}
	return held && (in.View.Table.Epochs[p.Slot] > p.Epoch || p.isDrained(in))
}

// hasOtherAddress reports whether the node has moved, with all its slots. The server at its former address may still run.
func (p *Placement) hasOtherAddress(node ring.Node, in *routing.Ring) bool {
	return in.Version().Compare(p.Ring) > 0 && api.HostPort(node.Address) != api.HostPort(p.Node.Address)
}

// isDrained reports whether the node is draining, or has left the ring or its address.
func (p *Placement) isDrained(in *routing.Ring) bool {
	table := in.View.Table
	node, isListed := table.Node(table.IndexOf(p.Node.Node))
	return !isListed || node.Status == ring.StatusDraining || p.hasOtherAddress(node, in)
}

// IsReplaced reports whether another node, or the same one at another address, can serve the request.
func (p *Placement) IsReplaced(in *routing.Ring) bool {
	if p.IsPinned && in.Sessions != nil {
		return in.Sessions.Node(p.Node.Node).IsGone() || p.HasMoved(in)
	}
	if !p.Keyed {
		return len(in.Up) > 0
	}
	owner, held := p.primary(in)
	return held && owner.Status != ring.StatusDown && TargetOf(owner) != p.Node
}

func TargetOf(node ring.Node) upstream.Target {
	return upstream.Target{Node: node.ID, Address: node.Address}
}

// At returns p, for the types that embed it.
func (p *Placement) At() *Placement { return p }

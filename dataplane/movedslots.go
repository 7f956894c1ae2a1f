package dataplane

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// placement is the node at which a request or tunnel is, and the slot that it belongs to.
type placement struct {
	node  upstream.Target
	isTCP bool // the client came to the TCP port
	keyed bool // it belongs to a slot
	slot  api.Slot
	epoch api.Epoch   // by which it was routed
	ring  api.Version // by which it was routed
}

func (d *destination) placement(node upstream.Target) placement {
	return placement{node: node, keyed: d.headers.Key != nil, slot: d.headers.Slot, epoch: d.headers.Epoch, ring: d.ring.Version()}
}

// primary returns the primary of the slot. It returns false if there is none, or if the ring is older than the placement.
func (p *placement) primary(in *routing.Ring) (ring.Node, bool) {
	table := in.View.Table
	if !p.keyed || int(p.slot) >= table.Bits.Slots() || table.Epochs[p.slot] < p.epoch {
		return ring.Node{}, false
	}
	return table.Node(table.Primary(p.slot))
}

// hasMoved reports whether the slot is on another node or address according to the ring. A slot that no node holds has not moved: it
// may come back to the same node. What the proxy has sent to any node, or to a cache that is not the primary, moves when that node is drained.
func (p *placement) hasMoved(in *routing.Ring) bool {
	if !p.keyed {
		return in.View.Settings.State == api.StateNone && p.isDrained(in)
	}
	owner, held := p.primary(in)
	if held && owner.ID == p.node.Node {
		return p.hasOtherAddress(owner, in)
	}
	return held && (in.View.Table.Epochs[p.slot] > p.epoch || p.isDrained(in))
}

// hasOtherAddress reports whether the node has moved, with all its slots. The server at its former address may still run.
func (p *placement) hasOtherAddress(node ring.Node, in *routing.Ring) bool {
	return in.Version().Compare(p.ring) > 0 && api.HostPort(node.Address) != api.HostPort(p.node.Address)
}

// isDrained reports whether the node is draining, or has left the ring or its address.
func (p *placement) isDrained(in *routing.Ring) bool {
	table := in.View.Table
	node, isListed := table.Node(table.IndexOf(p.node.Node))
	return !isListed || node.Status == ring.StatusDraining || p.hasOtherAddress(node, in)
}

// isReplaced reports whether another node, or the same one at another address, can serve the request.
func (p *placement) isReplaced(in *routing.Ring) bool {
	if !p.keyed {
		return len(in.Up) > 0
	}
	owner, held := p.primary(in)
	return held && owner.Status != ring.StatusDown && targetOf(owner) != p.node
}

func targetOf(node ring.Node) upstream.Target {
	return upstream.Target{Node: node.ID, Address: node.Address}
}

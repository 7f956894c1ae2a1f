package ringstate

import (
	"cmp"
	"reflect"

	"github.com/stead-io/stead/api"
)

// A static node does not register itself, so a registration says nothing about its health. Only its health check does, and that check
// reaches whichever server has the address.

// awaitsCheck reports whether a node may not count as up until its health check has passed. known is nil for a new node.
func (e *nodeEditor) awaitsCheck(known *Node, r api.Registration) bool {
	if !e.state.info.Lends() || r.Check == nil {
		return false
	}
	return known == nil || known.Unchecked || known.Registration.Check == nil || known.Registration.Address != r.Address
}

// statusAfterRenewal returns the status of a node that registers again.
func (e *nodeEditor) statusAfterRenewal(known *Node, r api.Registration) api.NodeStatus {
	switch {
	case !e.state.info.Lends() || r.Check == nil:
		return api.NodeUp
	case known.Status != api.NodeDown && e.awaitsCheck(known, r):
		return api.NodeSuspect
	default:
		return known.Status
	}
}

// repeatsStatic reports whether a registration is the one that a static node has, apart from what only the first one sets. That of a
// displaced or unlisted node is no repetition: it claims the address again.
func (n *Nodes) repeatsStatic(known *Node, r api.Registration) bool {
	has := known.Registration
	r.Weight, r.Zone, r.Replace = has.Weight, has.Zone, has.Replace
	return known.Static() && reflect.DeepEqual(r, has) && known.UnlistedSince == 0 && n.DisplacedBy(known) == nil
}

// DisplacedBy returns the node that has taken the address of a node which is down, or nil. While there is one, the node stays down.
// A static node also yields to a later registration that is down, because their checks cannot tell the two apart.
func (n *Nodes) DisplacedBy(node *Node) *Node {
	if node.Status != api.NodeDown {
		return nil
	}
	address := api.HostPort(node.Registration.Address)
	for _, other := range n.byIndex {
		if other == nil || other == node || api.HostPort(other.Registration.Address) != address || other.notSeenSinceRestore() {
			continue
		}
		if other.Status != api.NodeDown || node.Static() && other.hasRegisteredAfter(node) {
			return other
		}
	}
	return nil
}

func (n *Node) hasRegisteredAfter(other *Node) bool {
	own, _ := api.ParseSlotCursor(string(n.Session)) // a session is the position of its registration in the log
	others, _ := api.ParseSlotCursor(string(other.Session))
	return cmp.Or(cmp.Compare(own.Generation, others.Generation), cmp.Compare(own.Index, others.Index)) > 0
}

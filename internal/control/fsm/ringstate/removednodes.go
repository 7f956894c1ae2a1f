package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// RemovedMax is how many removed nodes are kept. The oldest are dropped.
const RemovedMax = 1000

// Removed is a node that an operator removed from a managed cluster, with its store and process. Only an operator can add
// it again: its process may still run, or be restarted by a supervisor, and would otherwise register again.
type Removed struct {
	Node  api.NodeID  `json:"node"`
	Store api.StoreID `json:"store"`
	Nonce string      `json:"nonce,omitempty"`
}

// removedNodes are the last nodes that were removed, the oldest first.
type removedNodes []Removed

// WasRemoved reports whether a node with the id is among those that an operator removed last. It may have been added again.
func (n *Nodes) WasRemoved(id api.NodeID) bool {
	return slices.ContainsFunc(n.removed, func(old Removed) bool { return old.Node == id })
}

// with returns a new list that ends with the given node and store.
func (l removedNodes) with(r api.Registration) removedNodes {
	list := append(l.without(r), Removed{Node: r.ID, Store: r.StoreID, Nonce: r.Nonce})
	return list[max(0, len(list)-RemovedMax):]
}

// without returns a new list of the removed nodes, without the given node and store.
func (l removedNodes) without(r api.Registration) removedNodes {
	return slices.DeleteFunc(slices.Clone(l), func(old Removed) bool { return old.Node == r.ID && old.Store == r.StoreID })
}

// checkRegistration refuses a node that was removed. The same process is always refused, the same store unless the
// registration asks to replace the removed node.
func (l removedNodes) checkRegistration(r api.Registration) *api.Problem {
	for _, old := range l {
		sameProcess := old.Nonce != "" && old.Nonce == r.Nonce
		if old.Node == r.ID && old.Store == r.StoreID && (sameProcess || !r.Replace) {
			return api.NewProblem(api.CodeNodeRemoved, "node %s was removed with this store", r.ID).InField("id").
				WithNext(`to add it again, start it with --replace ("replace": true), or with an empty data directory`)
		}
	}
	return nil
}

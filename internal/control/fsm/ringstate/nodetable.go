package ringstate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Nodes has the registered nodes. Commands change it with a nodeEditor, which copies it first.
type Nodes struct {
	byIndex []*Node  // by ring.NodeIndex; nil if the index is free
	byID    []uint16 // indexes of the registered nodes, ordered by ID
	awaited int      // nodes that have not reported since the generation began
	removed removedNodes
	kind    api.Kind // that an operator has set; see Kinds
}

// Get returns a registered node, or nil.
func (n *Nodes) Get(id api.NodeID) *Node {
	i, found := n.search(id)
	if !found {
		return nil
	}
	return n.byIndex[n.byID[i]]
}

// At returns the node with an index. It returns nil for free indexes and ring.NoNode.
func (n *Nodes) At(index ring.NodeIndex) *Node {
	if int(index) >= len(n.byIndex) {
		return nil
	}
	return n.byIndex[index]
}

// search returns the position of a node in byID, or where it would be inserted.
func (n *Nodes) search(id api.NodeID) (int, bool) {
	return slices.BinarySearchFunc(n.byID, id, func(index uint16, id api.NodeID) int {
		return strings.Compare(string(n.byIndex[index].Registration.ID), string(id))
	})
}

// Require returns a registered node, or the problem that there is none with this ID.
func (n *Nodes) Require(id api.NodeID) (*Node, *api.Problem) {
	if node := n.Get(id); node != nil {
		return node, nil
	}
	return nil, api.NewProblem(api.CodeNodeUnknown, "no node %s is registered", api.Truncate(string(id))).
		WithNext("stead nodes lists them")
}

func (n *Nodes) names() []api.NodeID {
	names := make([]api.NodeID, len(n.byIndex))
	for i, node := range n.byIndex {
		if node != nil {
			names[i] = node.Registration.ID
		}
	}
	return names
}

func (n *Nodes) kinds() (kinds []api.Kind) {
	for _, node := range n.byIndex {
		if node == nil {
			continue
		}
		if kind := node.Registration.Kind(); kind != "" && !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	slices.Sort(kinds)
	return kinds
}

// otherAvailable reports whether a node other than the given one may be given slots.
func (n *Nodes) otherAvailable(than *Node) bool {
	for _, node := range n.byIndex {
		if node != nil && node != than && node.Schedulable() {
			return true
		}
	}
	return false
}

// registered reports whether the replica's node is registered with that store.
func (n *Nodes) registered(r Replica) bool {
	node := n.At(r.Node)
	return node != nil && node.replica() == r
}

// up reports whether the replica's node is registered with that store and not down.
func (n *Nodes) up(r Replica) bool {
	return n.registered(r) && n.byIndex[r.Node].Status != api.NodeDown
}

// stopped reports whether the replica's node is down because it stopped as intended, and will have its state when it returns.
func (n *Nodes) stopped(r Replica) bool {
	return n.registered(r) && n.byIndex[r.Node].Left && !n.byIndex[r.Node].Registration.Volatile
}

// serves is api.SlotNode.IsUp for a replica of the state.
func (n *Nodes) serves(r Replica) bool {
	node := n.At(r.Node)
	return node != nil && node.Status != api.NodeDown && (r.Store == "" || node.Registration.StoreID == r.Store)
}

func (n *Nodes) check() error {
	count := 0
	for i, node := range n.byIndex {
		if node == nil {
			continue
		}
		count++
		if int(node.Index) != i {
			return fmt.Errorf("node %s has index %d and is stored at %d", node.Registration.ID, node.Index, i)
		}
		if n.Get(node.Registration.ID) != node {
			return fmt.Errorf("node %s is not found by its ID", node.Registration.ID)
		}
	}
	if count != len(n.byID) {
		return fmt.Errorf("there are %d nodes by index, %d by ID", count, len(n.byID))
	}
	return nil
}

// List returns the registered nodes, ordered by ID.
func (n *Nodes) List() []*Node {
	list := make([]*Node, len(n.byID))
	for i, index := range n.byID {
		list[i] = n.byIndex[index]
	}
	return list
}

// Has reports whether a node is registered.
func (n *Nodes) Has(id api.NodeID) bool { return n.Get(id) != nil }

// CountByStatus counts the registered nodes.
func (n *Nodes) CountByStatus() (count api.NodeCount) {
	for _, node := range n.List() {
		switch node.Status {
		case api.NodeUp:
			count.Up++
		case api.NodeSuspect:
			count.Suspect++
		case api.NodeDown:
			count.Down++
		}
		if node.Draining {
			count.Draining++
		}
	}
	return count
}

// Count returns the number of registered nodes.
func (n *Nodes) Count() int { return len(n.byID) }

package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// nodeTable has the registered nodes. Commands change it with txn.setNode, addNode and removeNode, which copy it first.
type nodeTable struct {
	byIndex []*Node  // by ring.NodeIndex; nil if the index is free
	byID    []uint16 // indexes of the registered nodes, ordered by ID
	awaited int      // nodes that have not reported since the generation began
}

// get returns a registered node, or nil.
func (n *nodeTable) get(id api.NodeID) *Node {
	i, found := n.search(id)
	if !found {
		return nil
	}
	return n.byIndex[n.byID[i]]
}

// at returns the node with an index. It returns nil for free indexes and ring.NoNode.
func (n *nodeTable) at(index ring.NodeIndex) *Node {
	if int(index) >= len(n.byIndex) {
		return nil
	}
	return n.byIndex[index]
}

// search returns the position of a node in byID, or where it would be inserted.
func (n *nodeTable) search(id api.NodeID) (int, bool) {
	return slices.BinarySearchFunc(n.byID, id, func(index uint16, id api.NodeID) int {
		return strings.Compare(string(n.byIndex[index].Registration.ID), string(id))
	})
}

// require returns a registered node, or the problem that there is none with this ID.
func (n *nodeTable) require(id api.NodeID) (*Node, *api.Problem) {
	if node := n.get(id); node != nil {
		return node, nil
	}
	return nil, api.NewProblem(api.CodeNodeUnknown, "no node %s is registered", api.Truncate(string(id))).
		WithNext("stead nodes lists them")
}

func (n *nodeTable) names() []api.NodeID {
	names := make([]api.NodeID, len(n.byIndex))
	for i, node := range n.byIndex {
		if node != nil {
			names[i] = node.Registration.ID
		}
	}
	return names
}

func (n *nodeTable) kinds() (kinds []api.Kind) {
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
func (n *nodeTable) otherAvailable(than *Node) bool {
	for _, node := range n.byIndex {
		if node != nil && node != than && node.Schedulable() {
			return true
		}
	}
	return false
}

// registered reports whether the replica's node is registered with that store.
func (n *nodeTable) registered(r Replica) bool {
	node := n.at(r.Node)
	return node != nil && node.replica() == r
}

// up reports whether the replica's node is registered with that store and not down.
func (n *nodeTable) up(r Replica) bool {
	return n.registered(r) && n.byIndex[r.Node].Status != api.NodeDown
}

// stopped reports whether the replica's node is down because it stopped as intended, and will have its state when it returns.
func (n *nodeTable) stopped(r Replica) bool {
	return n.registered(r) && n.byIndex[r.Node].Left && !n.byIndex[r.Node].Registration.Volatile
}

// serves is api.SlotNode.IsUp for a replica of the state.
func (n *nodeTable) serves(r Replica) bool {
	node := n.at(r.Node)
	return node != nil && node.Status != api.NodeDown && (r.Store == "" || node.Registration.StoreID == r.Store)
}

func (n *nodeTable) check() error {
	count := 0
	for i, node := range n.byIndex {
		if node == nil {
			continue
		}
		count++
		if int(node.Index) != i {
			return fmt.Errorf("node %s has index %d and is stored at %d", node.Registration.ID, node.Index, i)
		}
		if n.get(node.Registration.ID) != node {
			return fmt.Errorf("node %s is not found by its ID", node.Registration.ID)
		}
	}
	if count != len(n.byID) {
		return fmt.Errorf("there are %d nodes by index, %d by ID", count, len(n.byID))
	}
	return nil
}

package ring

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
)

type (
	Slot  = api.Slot
	Epoch = api.Epoch
)

// Bits is the k of a ring with 2^k slots.
type Bits uint8

// Slots returns the number of slots, 2^k.
func (k Bits) Slots() int { return 1 << k }

// SlotOf returns the slot of a hash: its k highest bits.
func (k Bits) SlotOf(hash uint64) Slot { return Slot(hash >> (64 - k)) }

// NodeIndex is the index of a node in [Table.Nodes]. It does not change as long as the node is in the ring.
type NodeIndex uint16

// NoNode is the NodeIndex of a replica that does not exist. So a table has at most 65,535 nodes.
const NoNode NodeIndex = 0xFFFF

// Status is the status of a node in a [Table].
type Status uint8

// Values of Status. They are in the binary form and must not change.
const (
	StatusUp       Status = 1
	StatusSuspect  Status = 2
	StatusDown     Status = 3
	StatusDraining Status = 4
)

var statusNames = map[Status]string{
	StatusUp: "up", StatusSuspect: "suspect", StatusDown: "down", StatusDraining: "draining",
}

// String returns the status as in JSON: up, suspect, down or draining.
func (s Status) String() string {
	if name, known := statusNames[s]; known {
		return name
	}
	return fmt.Sprintf("status(%d)", uint8(s))
}

// Node is a node in a [Table]. If ID is empty, the index does not stand for a node.
type Node struct {
	ID      api.NodeID
	Address string
	Status  Status
	// Resets, Weight and CacheEpoch are as in [api.RingNode]. They are no part of the table's binary form.
	Resets     bool   `json:",omitempty"`
	Weight     uint16 `json:",omitempty"`
	CacheEpoch Epoch  `json:",omitempty"`
}

// Table is one version of the ring: the nodes of each slot. A table in a [View] must not be modified, so that it can be read
// concurrently.
type Table struct {
	Cluster  api.ClusterID
	Version  api.Version
	Previous uint64 // number of the previous version
	Bits     Bits
	Replicas int // R: the number of replicas of each slot
	Hash     HashID
	Nodes    []Node      // by NodeIndex
	Epochs   []Epoch     // by Slot
	Owners   []NodeIndex // R per Slot, primary first, then NoNode if there are fewer replicas
}

// NewTable returns a table without nodes. All slots are unassigned and have epoch 0.
func NewTable(cluster api.ClusterID, k Bits, replicas int) *Table {
	table := &Table{
		Cluster:  cluster,
		Bits:     k,
		Replicas: replicas,
		Hash:     HashSipHash24,
		Epochs:   make([]Epoch, k.Slots()),
		Owners:   make([]NodeIndex, k.Slots()*replicas),
	}
	for i := range table.Owners {
		table.Owners[i] = NoNode
	}
	return table
}

// IsEmpty reports whether the cluster has no nodes and has never assigned a slot.
func (t *Table) IsEmpty() bool {
	return !slices.ContainsFunc(t.Nodes, func(n Node) bool { return n.ID != "" }) &&
		!slices.ContainsFunc(t.Epochs, func(e Epoch) bool { return e != 0 })
}

// Primary returns the node that serves a slot, or NoNode.
func (t *Table) Primary(slot Slot) NodeIndex { return t.Owners[int(slot)*t.Replicas] }

// ReplicasOf returns the nodes of a slot, primary first, then NoNode if there are fewer than R. The slice is part of the
// table.
func (t *Table) ReplicasOf(slot Slot) []NodeIndex {
	first := int(slot) * t.Replicas
	return t.Owners[first : first+t.Replicas : first+t.Replicas]
}

// Node returns the node with an index. ok is false if there is none.
func (t *Table) Node(index NodeIndex) (node Node, ok bool) {
	if int(index) >= len(t.Nodes) || t.Nodes[index].ID == "" {
		return Node{}, false
	}
	return t.Nodes[index], true
}

// IndexOf returns the index of a node, or NoNode if it is not in the table.
func (t *Table) IndexOf(id api.NodeID) NodeIndex {
	for i, node := range t.Nodes {
		if node.ID == id && id != "" {
			return NodeIndex(i)
		}
	}
	return NoNode
}

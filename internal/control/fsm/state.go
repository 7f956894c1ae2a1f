package fsm

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// State is everything that the members agree on, at one log index. It never changes after Apply has returned it: readers
// may keep a pointer as long as they like, and a snapshot is such a pointer.
//
// A new feature adds neither a field nor a method here. It is a part, see parts.go.
type State struct {
	Cluster          api.ClusterID // "" before Bootstrap
	Generation       uint64
	Number           uint64 // of the ring version
	Index            uint64 // of the last log entry applied
	Level            int    // see LevelOf
	Clock            int64  // highest time of any command so far, in milliseconds
	Settings         api.Settings
	Members          []Member
	RequestedMembers []RequestedMember // the oldest request first

	nodes nodeTable
	slots slotTable
	want  wantTable

	changes    changeLog
	versions   versionLog
	results    resultList
	deliveries []Delivery
	removed    removedNodes
	kind       api.Kind // that an operator has set; see Kinds
	keys       keyRecords
	parts      parts

	recovering int // slots that are not served until stores have reported

	slotsIndex uint64 // see SlotsIndex
	// tableIndex is the log index of the last change to any slot or wanted replicas with state none, where slots do not
	// record it themselves. Snapshots do not contain it: a restored state treats all slots as changed.
	tableIndex uint64
	planIndex  uint64 // see PlanBase
}

// Node is a registered node.
type Node struct {
	Index        ring.NodeIndex
	Registration api.Registration // with defaults
	Session      api.SessionID
	Status       api.NodeStatus
	Since        int64 // when the status began, in milliseconds
	Registered   int64
	Draining     bool
	// Held: the eviction governor keeps the node's slots from being given to other nodes.
	Held bool
	// Left: the node is down because it stopped on purpose.
	Left bool `json:",omitempty"`
	// Out: the node has been down for so long that other nodes take over its share of the ring.
	Out bool `json:",omitempty"`
	// Away: other nodes serve its slots until it is back. See lending.go.
	Away bool `json:",omitempty"`
	// Unchecked: the node is suspect because its health check has not passed at its address yet. It gets no slots.
	Unchecked bool `json:",omitempty"`
	// Damaged names the damaged file because of which the node's session has ended.
	Damaged string `json:",omitempty"`
	// DiskFull: the leader has drained the node because a disk was nearly full, and ends the drain when there is room.
	DiskFull bool `json:",omitempty"`
	// Unsteady: the node's process was silent, and has not been up for long since. See MarkSteady.
	Unsteady bool `json:",omitempty"`
	// CutOff says why the node counts as cut off; empty if it does not. See MarkCutOff.
	CutOff string `json:",omitempty"`
	// MissedPlan: the node was down when the slots were last spread, so it may not have its share.
	MissedPlan bool `json:",omitempty"`
	// Awaited: the state was restored, and the node has not sent its Report yet.
	Awaited bool `json:",omitempty"`
	// Maintenance is the end of the last maintenance by the state's clock, in milliseconds. 0: there was none.
	Maintenance int64 `json:",omitempty"`
	// Mark is the highest mark that the node's store has reported, see Marks.
	Mark uint64 `json:",omitempty"`
}

// New returns the state before the first command.
func New() *State { return &State{Generation: 1, Level: 1} }

// Version returns the present ring version.
func (s *State) Version() api.Version {
	return api.Version{Generation: s.Generation, Number: s.Number}
}

// Time returns the time of the state's clock.
func (s *State) Time() time.Time { return time.UnixMilli(s.Clock).UTC() }

// NewestChange returns the ID of the newest change, 0 if there is none.
func (s *State) NewestChange() api.ChangeID { return s.changes.lastID }

// Node returns a registered node, or nil.
func (s *State) Node(id api.NodeID) *Node { return s.nodes.get(id) }

// NodeAt returns the node with an index. It returns nil for free indexes and ring.NoNode.
func (s *State) NodeAt(index ring.NodeIndex) *Node { return s.nodes.at(index) }

// Nodes returns the registered nodes, ordered by ID.
func (s *State) Nodes() []*Node {
	list := make([]*Node, len(s.nodes.byID))
	for i, index := range s.nodes.byID {
		list[i] = s.nodes.byIndex[index]
	}
	return list
}

// Slot returns a slot's configuration.
func (s *State) Slot(slot ring.Slot) Slot { return s.slots.at(slot) }

// SlotCount returns the number of slots, 0 before Bootstrap.
func (s *State) SlotCount() int { return s.slots.count() }

// SlotsHeld returns how many slots each node is the primary of.
func (s *State) SlotsHeld() map[ring.NodeIndex]int {
	held := make(map[ring.NodeIndex]int)
	for _, slot := range s.slots.all() {
		if slot.Primary != ring.NoNode {
			held[slot.Primary]++
		}
	}
	return held
}

// Table returns the ring table of the present version.
func (s *State) Table() *ring.Table {
	table := ring.NewTable(s.Cluster, ring.Bits(s.Settings.SlotBits), s.Settings.Replicas)
	table.Version = s.Version()
	table.Previous = s.Number - min(1, s.Number)
	table.Nodes = make([]ring.Node, len(s.nodes.byIndex))
	for i, node := range s.nodes.byIndex {
		table.Nodes[i] = node.ringNode()
	}
	for number, slot := range s.slots.each() {
		table.Epochs[number] = slot.Epoch
		slot.putReplicas(table.ReplicasOf(number))
	}
	return table
}

// id returns the node's ID. That of a nil node is "".
func (n *Node) id() api.NodeID {
	if n == nil {
		return ""
	}
	return n.Registration.ID
}

// ringNode returns the node's entry in the ring table. A nil node has an empty one.
func (n *Node) ringNode() ring.Node {
	if n == nil {
		return ring.Node{}
	}
	return ring.Node{ID: n.Registration.ID, Address: n.Registration.Address, Status: n.ringStatus()}
}

func (n *Node) ringStatus() ring.Status {
	switch {
	case n.Status == api.NodeDown:
		return ring.StatusDown
	case n.Draining:
		return ring.StatusDraining
	case n.Status == api.NodeSuspect:
		return ring.StatusSuspect
	default:
		return ring.StatusUp
	}
}

// Static reports whether the node sends no heartbeats.
func (n *Node) Static() bool { return n.Registration.Lease == api.LeaseNone }

// ResetsOnDown reports whether other nodes take over the slots of the node when it is down, without their state.
func (n *Node) ResetsOnDown() bool { return n.Registration.OnDown == api.OnDownReset }

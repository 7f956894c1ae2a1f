package ringstate

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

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
	// GoneSince is when the node was drained because it is missing from its source, in milliseconds. 0: it has no such drain.
	GoneSince int64 `json:",omitempty"`
	// UnlistedSince is since when the node's source has not listed it, in milliseconds. 0: it is listed. See StaysDown.
	UnlistedSince int64 `json:",omitempty"`
	// Unsteady: the node's process was silent, and has not been up for long since. See MarkSteady.
	Unsteady bool `json:",omitempty"`
	// CutOff says why the node counts as cut off; empty if it does not. See MarkCutOff.
	CutOff string `json:",omitempty"`
	// MissedPlan: the node was down, or in mode none suspect, when the slots were last spread, so it may not have its share.
	MissedPlan bool `json:",omitempty"`
	// Awaited: the state was restored, and the node has not sent its Report yet.
	Awaited bool `json:",omitempty"`
	// Maintenance is the end of the last maintenance by the state's clock, in milliseconds. 0: there was none.
	Maintenance int64 `json:",omitempty"`
	// CacheEpoch is the node's api.HeaderCacheEpoch. RenewedAt is the number of the ring version in which it has replaced another.
	// IsUnused: the node has held no slot with it. See cacheepochs.go.
	CacheEpoch ring.Epoch `json:",omitempty"`
	RenewedAt  uint64     `json:",omitempty"`
	IsUnused   bool       `json:",omitempty"`
	// Mark is the highest mark that the node's store has reported, see Marks.
	Mark uint64 `json:",omitempty"`
}

// ID returns the node's ID. That of a nil node is "".
func (n *Node) ID() api.NodeID {
	if n == nil {
		return ""
	}
	return n.Registration.ID
}

// ringNode returns a node's entry in the ring table. A nil node has an empty one.
func (v View) ringNode(n *Node) ring.Node {
	if n == nil {
		return ring.Node{}
	}
	entry := ring.Node{ID: n.Registration.ID, Address: n.Registration.Address, Status: n.ringStatus(), CacheEpoch: n.CacheEpoch}
	if v.info.Settings.HasSessions() {
		entry.Weight, entry.Resets = uint16(n.Registration.Weight), n.ResetsOnDown()
	}
	return entry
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

package api

import "time"

// RingJSON is the full ring as JSON. It has the same content as the binary form, [TypeRing].
type RingJSON struct {
	Cluster  ClusterID  `json:"cluster"`
	Version  Version    `json:"version"`
	Previous uint64     `json:"previous"` // number of the previous version
	Digest   string     `json:"digest"`   // SHA-256 of the table's binary form, in hex
	Settings Settings   `json:"settings"`
	Nodes    []RingNode `json:"nodes"`
	// Slots has an array for each slot: its epoch, followed by the indexes of its nodes, primary first.
	Slots [][]uint64 `json:"slots"`
}

// RingNode is a node of the ring.
type RingNode struct {
	Index   int    `json:"index"` // stands for the node in the slots
	ID      NodeID `json:"id"`
	Address string `json:"address"`
	Status  string `json:"status"` // up, suspect, down, draining
	// CacheEpoch is the value of Stead-Cache-Epoch, in a cluster of caches from level 18 on. The digest does not cover it.
	CacheEpoch Epoch `json:"cache_epoch,omitempty"`
	// Weight and Resets are set only in a service with sessions. Resets says that on_down is reset. The digest covers neither.
	Weight int  `json:"weight,omitempty"`
	Resets bool `json:"resets,omitempty"`
}

// RingDelta is the difference between two versions of the ring.
type RingDelta struct {
	Cluster  ClusterID `json:"cluster"`
	From     Version   `json:"from"`
	To       Version   `json:"to"`
	Previous uint64    `json:"previous"` // of the new version; see RingJSON
	// Digest is the digest of the new version. If it does not match after the delta is applied, get the full ring.
	Digest string `json:"digest"`
	// Settings are the new settings; nil if they have not changed.
	Settings *Settings `json:"settings,omitempty"`
	// Nodes has an entry for each index that has changed. Without an id, the index no longer stands for a node.
	Nodes []RingNode `json:"nodes,omitempty"`
	// Slots has an array for each slot that has changed: its number and epoch, followed by the indexes of its nodes, primary
	// first.
	Slots [][]uint64 `json:"slots,omitempty"`
}

// RingVersion describes a version of the ring.
type RingVersion struct {
	Version Version   `json:"version"`
	Time    time.Time `json:"time"`
	Change  ChangeID  `json:"change,omitempty"` // the change that it belongs to, if any
	Cause   string    `json:"cause"`            // such as "register n4" or "suspect n2"
	Slots   int       `json:"slots"`            // number of slots whose configuration it changed
	Nodes   int       `json:"nodes"`            // number of nodes that it changed
	Digest  string    `json:"digest,omitempty"` // only in the response for a single version
}

// VersionList is the response to GET /v1/ring/versions, the newest version first.
type VersionList struct {
	Versions []RingVersion `json:"versions"`
	Oldest   Version       `json:"oldest"`         // the oldest version that the history still has
	Next     uint64        `json:"next,omitempty"` // ?before= for the next page; 0 on the last page
}

// ChangeStatus is the status of a change.
type ChangeStatus string

const (
	ChangePending    ChangeStatus = "pending"    // recorded; the planner waits for further changes
	ChangeRunning    ChangeStatus = "running"    // slots are moving
	ChangeDone       ChangeStatus = "done"       // all slots are where the change assigned them
	ChangeSuperseded ChangeStatus = "superseded" // a later change took over slots before they arrived
	ChangeHeld       ChangeStatus = "held"       // many nodes failed at once, so an operator has to decide
	ChangeCancelled  ChangeStatus = "cancelled"  // an operator cancelled it; slots that had not moved stay
)

// Change is a change of the ring by an operator or by the system.
type Change struct {
	ID       ChangeID     `json:"id"`
	Kind     string       `json:"kind"`           // register, drain, undrain, weight, zone, remove, replace, older, expire, leave, return, rebalance, plan, rollback, sync, maintenance, suspend, resume, settings, bootstrap, restore, recover, report, recovered, rebuild, handover, restart, failover, data, job
	Node     NodeID       `json:"node,omitempty"` // the node that the change is about, if it is about one
	Cause    string       `json:"cause"`          // in words, such as "drain n2"
	Actor    string       `json:"actor"`          // who requested it: an operator's name, a node, or "system"
	Time     time.Time    `json:"time"`
	Finished *time.Time   `json:"finished,omitempty"`
	First    Version      `json:"first"` // of the ring
	Last     Version      `json:"last"`
	Status   ChangeStatus `json:"status"`
	Progress Progress     `json:"progress"`
	Lossy    bool         `json:"lossy,omitempty"` // some state is lost
	// LeavesState is the number of slots that moved without their state.
	LeavesState int    `json:"leaves_state,omitempty"`
	Detail      string `json:"detail,omitempty"`
	// Settings are those that the change has given other values.
	Settings []SettingChange `json:"settings,omitempty"`
	// Updated is the index of the log entry that last updated the change. It is the same on all members.
	Updated uint64 `json:"updated,omitempty"`
	// Want has the nodes that should hold each slot, primary first. It is only in the response for a single change.
	Want [][]NodeID `json:"want,omitempty"`
	// Service is set only in a stream of events, and only if the cluster has several.
	Service string `json:"service,omitempty"`
}

// Progress is the progress of a change, in slots and bytes. The leader estimates Bytes, BytesLeft, Rate and End from the
// beats of the nodes, until the change has ended. Bytes, BytesLeft, Rate and Blocked are those of all running changes together.
type Progress struct {
	Done  int `json:"done"`  // slots that have moved
	Total int `json:"total"` // slots that have to move

	Bytes     uint64     `json:"bytes,omitempty"`      // copied so far
	BytesLeft uint64     `json:"bytes_left,omitempty"` // still to copy
	Rate      uint64     `json:"rate,omitempty"`       // bytes per second, recently
	End       *time.Time `json:"end,omitempty"`        // expected end
	// Blocked lists moves that cannot continue.
	Blocked []MoveBlocked `json:"blocked,omitempty"`
	// Waits lists the nodes that are down and for which slots of the change wait.
	Waits []MoveWait `json:"waits,omitempty"`
	// InUse has the slots of the change that move only when they are idle.
	InUse *SlotsInUse `json:"in_use,omitempty"`
}

// MoveWait is a node that is down and for which slots of a change wait.
type MoveWait struct {
	Node  NodeID    `json:"node"`
	Since time.Time `json:"since"` // when it went down
	Slots int       `json:"slots"` // that wait for it
	// Until is when other nodes take its place, unless it is back before. It is left out if none can: then an operator must act.
	Until *time.Time `json:"until,omitempty"`
	Next  string     `json:"next"` // what to do, for operators
}

// ChangeList is the response to GET /v1/ring/changes, the newest change first.
type ChangeList struct {
	Changes []Change `json:"changes"`
	Oldest  ChangeID `json:"oldest"`         // the oldest change that the history still has
	Next    ChangeID `json:"next,omitempty"` // ?before= for the next page; 0 on the last page
	// Filter repeats the question. It is left out without a filter, and by members that know no filters and list all changes.
	Filter ChangeFilter `json:"filter,omitzero"`
	// CompleteSince is set if changes that the filter selects may have been dropped. All that began after this time are kept.
	CompleteSince time.Time `json:"complete_since,omitzero"`
	// Gaps reach into the time that the filter asks for. The changes of those times are not known.
	Gaps []HistoryGap `json:"gaps,omitempty"`
}

// RingDiff is the response to GET /v1/ring/diff: the difference between two versions of the ring.
type RingDiff struct {
	From  Version    `json:"from"`
	To    Version    `json:"to"`
	Slots []SlotDiff `json:"slots"` // by number
	Nodes []NodeDiff `json:"nodes"` // by id
	Moved int        `json:"moved"` // number of slots with another primary
	Share float64    `json:"share"` // Moved as a share of all slots
	// PrimariesOnly says that the followers of one of the versions are no longer known, so that only primaries are compared.
	PrimariesOnly bool `json:"primaries_only,omitempty"`
	// MovedByOthers is the number of slots that other changes have moved while the change in question ran. Slots has only the
	// change's own moves, but Nodes compares the whole rings.
	MovedByOthers int `json:"moved_by_others,omitempty"`
	// OnlyEpochs is the number of Slots that have the same nodes in both versions, and differ only in their epochs.
	OnlyEpochs int `json:"only_epochs,omitempty"`
	// Settings are those that differ. SettingsUnknown says that the history no longer knows those of one of the versions.
	Settings        []SettingChange `json:"settings,omitempty"`
	SettingsUnknown bool            `json:"settings_unknown,omitempty"`
}

// SlotDiff is a slot that differs.
type SlotDiff struct {
	Slot   Slot      `json:"slot"`
	Before SlotOwner `json:"before"`
	After  SlotOwner `json:"after"`
}

// SlotOwner says which nodes hold a slot.
type SlotOwner struct {
	Epoch    Epoch    `json:"epoch"`    // 0 if it is no longer known
	Replicas []NodeID `json:"replicas"` // primary first; empty if no node holds the slot
}

// NodeDiff is a node that differs. Before or After is nil if that version does not have the node.
type NodeDiff struct {
	ID     NodeID     `json:"id"`
	Before *NodeShare `json:"before,omitempty"`
	After  *NodeShare `json:"after,omitempty"`
}

// NodeShare is a node in one version of the ring.
type NodeShare struct {
	Address string `json:"address"`
	Status  string `json:"status"`
	Slots   int    `json:"slots"` // number of slots of which it is the primary
}

// Location is the response to GET /v1/ring/locate: the slot and the nodes of a key.
type Location struct {
	Key      string         `json:"key,omitempty"` // if it is valid UTF-8
	KeyHex   string         `json:"key_hex"`
	Group    string         `json:"group,omitempty"` // of the key, if the service has groups; the group then decides the slot
	Hash     string         `json:"hash"`            // 16 hex digits
	Slot     Slot           `json:"slot"`
	Epoch    Epoch          `json:"epoch"`
	Version  Version        `json:"version"`
	Replicas []LocationNode `json:"replicas"` // primary first
	// Past is set if the question was about a point of the history. Check that it is there, because a member that is too old to know the
	// parameter at answers for the present.
	Past *LocationAt `json:"past,omitempty"`
	// Hint is set if the question was probably about another key.
	Hint *KeyHint `json:"hint,omitempty"`
}

// KeyHint says that the key rules make another key more likely than the one in a question.
type KeyHint struct {
	Reason string `json:"reason"`           // for people
	Likely string `json:"likely,omitempty"` // percent-encoded; missing if no key is likely
}

// LocationNode is a node that holds a replica.
type LocationNode struct {
	ID            NodeID `json:"id"`
	Address       string `json:"address"`
	PublicAddress string `json:"public_address,omitempty"`
	Status        string `json:"status"`
}

// Rebalance is the body of POST /v1/ring/rebalance, which can also be empty.
type Rebalance struct{}

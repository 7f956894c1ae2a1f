package api

import (
	"slices"
	"time"
)

// StoreReport is what a node says about its data directory and its disks.
type StoreReport struct {
	// Full is a directory whose disk is nearly full: the node's own, or that of its service.
	Full string `json:"full,omitempty"`
	// Room is how many bytes the node can store before a disk is nearly full. Used is about how many its slots take.
	Room uint64 `json:"room"`
	Used uint64 `json:"used"`
	// Size is that of the disk with the node's data directory.
	Size uint64 `json:"size,omitempty"`
	// Damaged says which file is damaged. The node has ended because of it.
	Damaged string `json:"damaged,omitempty"`
	// Differing lists the first slots of the node whose replicas differed when they were last compared, at most DifferingMax.
	// DifferingCount counts all of them.
	Differing      []Slot `json:"differing,omitempty"`
	DifferingCount int    `json:"differing_count,omitempty"`
	// LostRing is a version of the ring that the node had seen when the control plane had a lower one: the members have lost changes.
	LostRing *Version `json:"lost_ring,omitempty"`
	// CheckEvery is how long a round of the background check takes; 0: there is none. CheckBehind is how far it is behind its schedule.
	CheckEvery  Duration `json:"check_every,omitempty"`
	CheckBehind Duration `json:"check_behind,omitempty"`
	// Repairs lists the node's latest repairs of damaged files, the oldest first.
	Repairs []Repair `json:"repairs,omitempty"`
	// DamagedSlots lists the first slots that the node does not have whole since, at most DifferingMax. DamagedCount counts all of them.
	DamagedSlots []Slot `json:"damaged_slots,omitempty"`
	DamagedCount int    `json:"damaged_count,omitempty"`
}

// Repair says that a node has found damaged files, and has kept what was whole.
type Repair struct {
	Time   time.Time `json:"time"`
	Damage string    `json:"damage"` // names the file
}

// Limits of a StoreReport.
const (
	DifferingMax = 16
	repairsMax   = 8
	storeTextMax = 400     // bytes
	storeSizeMax = 1 << 53 // bytes: JavaScript has no larger exact numbers
)

// Limited returns the report within its limits.
func (r StoreReport) Limited() StoreReport {
	r.Full, r.Damaged = r.Full[:min(len(r.Full), storeTextMax)], r.Damaged[:min(len(r.Damaged), storeTextMax)]
	r.Room, r.Used, r.Size = min(r.Room, storeSizeMax), min(r.Used, storeSizeMax), min(r.Size, storeSizeMax)
	r.Differing = r.Differing[:min(len(r.Differing), DifferingMax)]
	r.DamagedSlots, r.Repairs = r.DamagedSlots[:min(len(r.DamagedSlots), DifferingMax)], slices.Clone(r.Repairs[max(0, len(r.Repairs)-repairsMax):])
	for i, repair := range r.Repairs {
		r.Repairs[i].Damage = repair.Damage[:min(len(repair.Damage), storeTextMax)]
	}
	return r
}

// HasDisk reports whether Room is that of a disk. The room of a node without one has no limit.
func (r StoreReport) HasDisk() bool { return r.Room < storeSizeMax && r.Damaged == "" }

// CheckOutcome is what the comparison of a slot's replicas has shown.
type CheckOutcome string

// The outcomes of a comparison.
const (
	CheckSame       CheckOutcome = "same"       // all replicas that the slot should have are in sync, and have the same state
	CheckRepairing  CheckOutcome = "repairing"  // replicas differ, and copies of a sound one replace the others
	CheckDiffers    CheckOutcome = "differs"    // replicas differ, and it is not known which is sound: nothing was changed
	CheckIncomplete CheckOutcome = "incomplete" // not all replicas could be compared
)

// CheckOutcomes lists all outcomes.
var CheckOutcomes = [...]CheckOutcome{CheckSame, CheckRepairing, CheckDiffers, CheckIncomplete}

// SlotCheck is a node's response to POST /.stead/slots/{slot}/compare.
type SlotCheck struct {
	Slot     Slot            `json:"slot"`
	Outcome  CheckOutcome    `json:"outcome"`
	Detail   string          `json:"detail,omitempty"`   // why it is incomplete
	Seq      uint64          `json:"seq,omitempty"`      // the record after which the states were compared
	Replicas []ReplicaDigest `json:"replicas,omitempty"` // ordered by node
	// Audited says that the service's files were audited, if it has any.
	Audited bool `json:"audited,omitempty"`
	// Differed has the paths of the service's files that an audit has found to differ from the replicated state. Both are equal now.
	Differed []string `json:"differed,omitempty"`
}

// ReplicaDigest is the digest of the state that one node has of a slot.
type ReplicaDigest struct {
	Node     NodeID `json:"node"`
	Digest   string `json:"digest"`             // 64 hex digits
	Replaced bool   `json:"replaced,omitempty"` // a copy of a sound replica replaces this one
}

// FilesCheck is a node's response to POST /.stead/check.
type FilesCheck struct {
	// Damaged says which file is damaged, if one is. The node then ends.
	Damaged string `json:"damaged,omitempty"`
}

package api

// MarkMax is the highest mark of a store, see [Registration].
const MarkMax = 1<<53 - 1

// ChangeOlderDisk is the kind of the [Change] that records a node which has returned with an older disk.
const ChangeOlderDisk = "older"

// If a slot has lost records, no store is known to have all of its state, and no node serves it. Its in-sync set then lists the
// nodes that may have the most, with one of these in place of their stores.
const (
	// StoreCompared means that the nodes report their logs. After the last report, the node with the most becomes primary.
	StoreCompared = "compared"
	// StoreDiverged means that each of two nodes has acknowledged writes which the other lacks, or that damaged files have cost the
	// node with the most some of them. An operator must choose one.
	StoreDiverged = "diverged"
)

// LogEnd says where a store's log of a slot ends.
type LogEnd struct {
	Seq      uint64 `json:"seq"`      // number of the last record; 0 if there is none
	Epoch    Epoch  `json:"epoch"`    // in which that record was appended
	Followed Epoch  `json:"followed"` // the last epoch whose primary the log has agreed with
	// Damaged says that the store has lost the log because of damaged files. Seq is the last record that it knows to have been committed.
	Damaged bool `json:"damaged,omitempty"`
}

// IsUndecided reports whether the slot has [StoreCompared] or [StoreDiverged].
func (c SlotConfig) IsUndecided() bool {
	store := c.PrimaryReplica().Store
	return store == StoreCompared || store == StoreDiverged
}

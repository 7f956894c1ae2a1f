package api

import "time"

// Limits of erasures.
const (
	// ErasuresMax is how many erasures may wait for nodes.
	ErasuresMax = 1000
	// ErasureWaitMax is how long a request waits for an erasure at most.
	ErasureWaitMax = 5 * time.Second
)

// ErasureOutOfReach says what no erasure removes.
const ErasureOutOfReach = "Earlier backups and exports keep the data, and so do the disks of nodes that were removed or got a new directory. " +
	"The key's name stays in the history and in logs, and the file system may keep bytes in its free blocks."

// KeyErasure is the body of POST /v1/keys/erasures. The key is deleted if it has state or alarms, and then erased.
type KeyErasure struct {
	Key string `json:"key"` // as EncodeKey gives it
}

// ErasureStatus says how far an erasure is.
type ErasureStatus string

// The statuses of an erasure. Only ErasureDone says that no node has a byte of the key's state.
const (
	ErasureDeleting   ErasureStatus = "deleting"   // the deletion is not confirmed; if that lasts, its request has to be repeated
	ErasureRunning    ErasureStatus = "running"    // nodes that are up have yet to confirm it
	ErasureWaiting    ErasureStatus = "waiting"    // only nodes that are down have
	ErasureDone       ErasureStatus = "done"       // all nodes have confirmed it
	ErasureIncomplete ErasureStatus = "incomplete" // it has ended, but nodes were removed before they confirmed it
)

// Erasure is the removal of a deleted key's bytes from the files of all nodes.
type Erasure struct {
	ID     ChangeID      `json:"id"`            // of its entry in the history
	Key    string        `json:"key,omitempty"` // as EncodeKey gives it; only for operators
	Slot   Slot          `json:"slot"`
	Status ErasureStatus `json:"status"`
	Since  time.Time     `json:"since"`
	// Pending are the nodes that have not confirmed it, in the order of their ids.
	Pending []ErasureNode `json:"pending"`
	// Removed are the nodes that were removed before they confirmed it. Their disks may still have the data.
	Removed []NodeID `json:"removed,omitempty"`
}

// ErasureNode is a node that has not confirmed an erasure.
type ErasureNode struct {
	Node    NodeID `json:"node"`
	Down    bool   `json:"down,omitempty"`    // it erases when it returns
	Problem string `json:"problem,omitempty"` // why its last attempt has failed; only for operators
}

// ErasureList is the response to GET /v1/keys/erasures: those that wait for nodes, the oldest first.
type ErasureList struct {
	Erasures []Erasure `json:"erasures"`
}

// ErasureResponse is the response to POST /v1/keys/erasures.
type ErasureResponse struct {
	Erasure
	// Deleted says that this request has deleted state or alarms. Otherwise the key was deleted before, or has never existed.
	Deleted bool `json:"deleted"`
	// Note is ErasureOutOfReach.
	Note string `json:"note"`
}

// LogPosition says how far the primary of a slot had applied its log.
type LogPosition struct {
	Epoch Epoch  `json:"epoch"` // of the primary
	Seq   uint64 `json:"seq"`
}

// ErasureTask is an erasure as a node gets it.
type ErasureTask struct {
	ErasureRound
	Key  string `json:"key"` // as EncodeKey gives it
	Slot Slot   `json:"slot"`
	// Position includes the key's deletion.
	Position LogPosition `json:"position"`
}

// ErasureRound identifies a node's task. The node gets an erasure in another round if it may have received old records since.
type ErasureRound struct {
	ID    ChangeID `json:"id"`
	Round uint64   `json:"round"`
}

// ErasureResult is the outcome of a node's attempt at a task.
type ErasureResult struct {
	ErasureRound
	Problem string `json:"problem,omitempty"` // empty: the node confirms the erasure
}

// ErasureReport is the body of POST /v1/nodes/{id}/erasures. The response is ErasureTasks.
type ErasureReport struct {
	Store   StoreID         `json:"store_id"`
	Results []ErasureResult `json:"results"` // at most ErasuresMax
}

// ErasureTasks are the erasures that a node has yet to confirm.
type ErasureTasks struct {
	Tasks []ErasureTask `json:"tasks"`
}

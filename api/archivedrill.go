package api

// DrillIDMax is the length of the longest id of a drill, in bytes.
const DrillIDMax = 64

// DrillRequest begins a drill on each node that serves slots. A request with the same ID returns how far that drill is.
type DrillRequest struct {
	ID  string `json:"id"`            // of the client's choice
	All bool   `json:"all,omitempty"` // compare all keys, not a sample
}

// Validate returns a problem if the id is invalid.
func (r DrillRequest) Validate() *Problem {
	if r.ID == "" || len(r.ID) > DrillIDMax {
		return NewProblem(CodeInvalid, "the id of a drill has 1 to %d bytes", DrillIDMax).InField("id")
	}
	return nil
}

// DrillProgress says how far a drill is.
type DrillProgress struct {
	Done  bool        `json:"done"`
	Slots int         `json:"slots"` // of the cluster
	Nodes []NodeDrill `json:"nodes"`
}

// NodeDrill is the part of one node in a drill.
type NodeDrill struct {
	Node      NodeID `json:"node"`
	Done      bool   `json:"done"`
	Slots     int    `json:"slots"`      // that it served when it began
	SlotsDone int    `json:"slots_done"` // of these
	Keys      int    `json:"keys"`       // that were compared. A slot that is archived as a whole counts as one
	Different int    `json:"different"`  // of these, including those that cannot be restored
	// Skipped is how many keys were not compared because their slot has moved or is being uploaded, or because they were erased.
	Skipped     int               `json:"skipped"`
	Problem     string            `json:"problem,omitempty"`     // why keys could not be compared
	Differences []DrillDifference `json:"differences,omitempty"` // the first ArchiveListMax
}

// DrillDifference is a key that the archive does not restore as the node has it.
type DrillDifference struct {
	Slot   Slot   `json:"slot"`
	Key    string `json:"key,omitempty"` // encoded, see EncodeKey; empty: the slot as a whole
	Reason string `json:"reason"`
}

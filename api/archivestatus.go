package api

import "time"

// ArchiveState says in one word how the archive is doing.
type ArchiveState string

// The states of an archive.
const (
	ArchiveOff      ArchiveState = "off"      // the cluster has none
	ArchiveStarting ArchiveState = "starting" // some slots have yet to be uploaded
	ArchiveOn       ArchiveState = "on"       // it has all slots, and there is no finding
	ArchiveDegraded ArchiveState = "degraded" // the findings say what is wrong
)

// ArchiveStatus is the response to GET /v1/archive. Only operators get the texts of faults and problems, which may name keys.
type ArchiveStatus struct {
	State    ArchiveState     `json:"state"`
	Settings *ArchiveSettings `json:"settings,omitempty"` // nil: it is off
	Enabled  time.Time        `json:"enabled,omitzero"`   // when the archive with this ID began
	// Versioned says that the bucket kept versions of deleted objects when the archive was last enabled.
	Versioned bool `json:"versioned,omitempty"`
	// Catalog is the last one that was committed, and Summary describes it. Summary is nil before the first.
	Catalog ArchiveCatalog  `json:"catalog,omitzero"`
	Summary *ArchiveSummary `json:"summary,omitempty"`
	// Lag is the age of the oldest committed change that is not uploaded. It is nil if a primary does not report that.
	Lag       *Duration `json:"lag,omitempty"`
	HeldBytes int64     `json:"held_bytes"` // that all nodes keep only for the archive
	Archiver  NodeID    `json:"archiver,omitempty"`
	// Drill sums up the last drill of each node. Its time is that of the latest.
	Drill   *ArchiveDrill   `json:"drill,omitempty"`
	Monthly *ArchiveMonth   `json:"monthly,omitempty"` // nil: the leader has not measured it yet
	Nodes   []ArchiveNode   `json:"nodes,omitempty"`
	Former  []FormerArchive `json:"former,omitempty"` // the oldest first
	// Backup is when `stead backup` last succeeded.
	Backup time.Time `json:"backup,omitzero"`
	// Findings say what is wrong, as `stead doctor` does.
	Findings []Finding `json:"findings,omitempty"`
}

// HasHadAllSlots reports whether each slot has been uploaded at least once.
func (s ArchiveStatus) HasHadAllSlots() bool { return s.Summary != nil && !s.Summary.Since.IsZero() }

// IsComplete reports whether the archive has all slots, and none is being uploaded again.
func (s ArchiveStatus) IsComplete() bool { return s.HasHadAllSlots() && s.Summary.Incomplete == 0 }

// ArchiveNodeState says whether a node uploads its changes.
type ArchiveNodeState string

// The states of a node in an archive.
const (
	ArchiveNodeOK       ArchiveNodeState = "ok"
	ArchiveNodeUnknown  ArchiveNodeState = "unknown" // it is down, or has not reported on this archive yet
	ArchiveNodeNoKey    ArchiveNodeState = "no_key"
	ArchiveNodeWrongKey ArchiveNodeState = "wrong_key"
	ArchiveNodeFailing  ArchiveNodeState = "failing"
)

// ArchiveNode is a node's part in the archive.
type ArchiveNode struct {
	Node      NodeID           `json:"node"`
	State     ArchiveNodeState `json:"state"`
	KeyID     string           `json:"key_id,omitempty"`
	Lag       *Duration        `json:"lag,omitempty"` // nil: it is not known
	HeldBytes int64            `json:"held_bytes,omitempty"`
	HoldMax   int64            `json:"hold_max,omitempty"`
	Problem   string           `json:"problem,omitempty"`
	Drill     *ArchiveDrill    `json:"drill,omitempty"` // its last one
}

// ArchiveMonth is what the nodes would send to the bucket in 30 days, at the rate of the last minutes.
type ArchiveMonth struct {
	Measured     Duration `json:"measured"` // for how long
	Writes       uint64   `json:"writes"`   // PUT and listings
	Reads        uint64   `json:"reads"`
	Deletes      uint64   `json:"deletes"`
	BytesWritten uint64   `json:"bytes_written"`
	BytesRead    uint64   `json:"bytes_read"`
}

// FormerArchive is an archive that has earlier history of the cluster. Nothing in it expires or is erased until it is dropped.
type FormerArchive struct {
	ArchiveSettings
	Ended time.Time `json:"ended"`
	// Inherited says that the archive has come with a snapshot or a rebuild, or has another writer. Another cluster may still use it.
	Inherited bool `json:"inherited,omitempty"`
}

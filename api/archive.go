package api

import "time"

// Defaults of ArchiveSettings.
const (
	ArchiveKeepDefault  = 30 * 24 * time.Hour
	ArchiveEveryDefault = time.Second
)

// ArchiveLocation names a bucket, or a directory that all nodes share. Nodes have the credentials.
type ArchiveLocation struct {
	URL      string `json:"url"`                // s3://BUCKET/PATH or file:///PATH
	Endpoint string `json:"endpoint,omitempty"` // of an S3 server other than Amazon's, as a URL
	Region   string `json:"region,omitempty"`
}

// ArchiveSettings say where and how a cluster archives its changes.
type ArchiveSettings struct {
	ArchiveLocation
	// ID is the archive's directory below the URL: 16 hex digits. Only one cluster ever writes to it.
	ID string `json:"id"`
	// Parent is the archive below the same URL that has the history before this one, or empty.
	Parent string   `json:"parent,omitempty"`
	KeyID  string   `json:"key_id"` // identifies the key file, without revealing it
	Keep   Duration `json:"keep"`   // how far back keys can be restored
	Every  Duration `json:"every"`  // the time between two uploads of a node
	// OldKeyID is the key that some objects still have during a rotation. Nodes need both keys then.
	OldKeyID string `json:"old_key_id,omitempty"`
}

// Round is how often the archiver collects the uploads.
func (s ArchiveSettings) Round() time.Duration { return 60 * time.Duration(s.Every) }

// ArchiveCatalog names a catalog: the object that says what an archive has.
type ArchiveCatalog struct {
	Number uint64 `json:"number"` // 0: there is none yet
	Name   string `json:"name,omitempty"`
}

// ArchiveOrder is what the control plane tells a node about the archive, when it registers and after each beat.
type ArchiveOrder struct {
	ArchiveSettings
	Catalog ArchiveCatalog `json:"catalog"` // the last one that was committed
	// Archiver is the work of the one node that merges the uploads. For the others it is nil.
	Archiver *ArchiverOrder `json:"archiver,omitempty"`
	// Uploaded goes into the archive with each upload, so that a rebuild knows it.
	Uploaded ArchiveUploaded `json:"uploaded,omitzero"`
}

// ArchiveUploaded says how far the nodes had uploaded their changes at some time, by the leader's clock.
type ArchiveUploaded struct {
	Time    time.Time `json:"time"`
	Until   time.Time `json:"until,omitzero"`    // every slot had its earlier changes in the bucket; zero: that is not known
	Lagging string    `json:"lagging,omitempty"` // names the nodes that were known to be far behind
}

// ArchiverOrder says what the archiver has to do.
type ArchiverOrder struct {
	Uploads  uint64           `json:"uploads"`  // changes when a node has reported an upload
	Revision uint64           `json:"revision"` // changes when the archive needs a new snapshot of the control plane
	Erasures []ArchiveErasure `json:"erasures,omitempty"`
	Rotates  bool             `json:"rotates,omitempty"` // all nodes write with the new key, so the objects with the old one can go
}

// ArchiveErasure is a key that is to be removed from the archive.
type ArchiveErasure struct {
	ID       ChangeID    `json:"id"`
	Key      string      `json:"key"` // encoded, see EncodeKey
	Slot     Slot        `json:"slot"`
	Position LogPosition `json:"position"` // includes the deletion
}

// ArchiveTerm is the right to commit catalogs. A new term ends the one before.
type ArchiveTerm struct {
	Term    uint64         `json:"term"`
	Catalog ArchiveCatalog `json:"catalog"` // the last one that was committed before the term
}

// ArchiveCommit makes a catalog the current one. It is refused unless Archive and Term are current, and the number is the next one. A
// repetition succeeds.
type ArchiveCommit struct {
	Archive string          `json:"archive"` // its ID
	Term    uint64          `json:"term"`
	Catalog ArchiveCatalog  `json:"catalog"`
	Summary ArchiveSummary  `json:"summary"`
	Erased  []ArchiveErased `json:"erased,omitempty"`
}

// ArchiveKeepsVersions is what remains of an erased key in a bucket with versioning.
const ArchiveKeepsVersions = "the bucket keeps versions of deleted objects, which may have the key until you remove them"

// ArchiveErased confirms an ArchiveErasure.
type ArchiveErased struct {
	ID       ChangeID    `json:"id"`
	Position LogPosition `json:"position"`
	// Remains says what the archive still has of the key, and why. It is empty if there is nothing.
	Remains string `json:"remains,omitempty"`
	Found   bool   `json:"found,omitempty"` // the archive or one of its parents has known the key
}

// ArchiveListMax is how many gaps and how many faults an ArchiveSummary lists.
const ArchiveListMax = 16

// ArchiveSummary describes a catalog.
type ArchiveSummary struct {
	Time    time.Time `json:"time"`            // of the commit
	Since   time.Time `json:"since,omitzero"`  // the earliest moment to which all slots can return; zero: some have yet to be uploaded
	Bytes   int64     `json:"bytes"`           // in the bucket, without uploads that are not merged
	Objects int       `json:"objects"`         // likewise
	Whole   bool      `json:"whole,omitempty"` // slots are archived as a whole, because the service cannot replay single keys
	// Incomplete is how many slots are being uploaded again. Stalled is how many have lacked changes for several rounds.
	Incomplete int `json:"incomplete"`
	Stalled    int `json:"stalled"`
	// GapCount is how many gaps the retention has, and Gaps lists the latest.
	GapCount int          `json:"gap_count"`
	Gaps     []ArchiveGap `json:"gaps,omitempty"`
	// Faults name objects that are damaged, missing or foreign, and keys that cannot be merged.
	Faults []string `json:"faults,omitempty"`
	// Rotated is the key that the archiver has found in all objects, at the end of the last rotation.
	Rotated string `json:"rotated,omitempty"`
}

// ArchiveGap is a time to which the keys of a slot cannot return.
type ArchiveGap struct {
	Slot   Slot      `json:"slot"`
	From   time.Time `json:"from"`
	To     time.Time `json:"to"`
	Reason string    `json:"reason"`
}

// ArchiveReport is what a node's beats say about the archive. Only nodes with a key file send it.
type ArchiveReport struct {
	KeyID   string `json:"key_id"`
	Archive string `json:"archive,omitempty"` // the ID to which the rest refers
	Uploads uint64 `json:"uploads,omitempty"` // by this process
	// Lag is the age of the oldest committed change that the node has yet to upload, and 0 if there is none.
	Lag Duration `json:"lag,omitempty"`
	// CaughtUp is how long ago the node had uploaded all that its slots had then. It is nil until this process has done so.
	CaughtUp *Duration `json:"caught_up,omitempty"`
	// NewestKeyID is the last key in the node's file, if that is not KeyID.
	NewestKeyID string `json:"newest_key_id,omitempty"`
	// Lifecycle names a rule with which the bucket will delete what the node uploads.
	Lifecycle string `json:"lifecycle,omitempty"`
	// HeldBytes is about how many bytes of records the node keeps only for the archive, and HoldMax how many it keeps at most.
	HeldBytes int64 `json:"held_bytes,omitempty"`
	HoldMax   int64 `json:"hold_max,omitempty"`
	// Problem says why the node cannot upload now. ArchiverProblem says why it cannot merge, if it is the archiver.
	Problem         string          `json:"problem,omitempty"`
	ArchiverProblem string          `json:"archiver_problem,omitempty"`
	Requests        ArchiveRequests `json:"requests"`
	Drill           *ArchiveDrill   `json:"drill,omitempty"` // the last one of this process
}

// ArchiveRequests counts the requests to a bucket, by how they are priced.
type ArchiveRequests struct {
	Since        time.Time `json:"since"`
	Writes       uint64    `json:"writes"` // PUT and listings
	Reads        uint64    `json:"reads"`
	Deletes      uint64    `json:"deletes"`
	Failed       uint64    `json:"failed"`
	BytesWritten uint64    `json:"bytes_written"`
	BytesRead    uint64    `json:"bytes_read"`
}

// ArchiveDrill is the result of a drill, in which a node restores keys from the bucket and compares them with their live state.
type ArchiveDrill struct {
	Time      time.Time `json:"time"`
	Keys      int       `json:"keys"`      // that were compared
	Different int       `json:"different"` // of these
	Problem   string    `json:"problem,omitempty"`
}

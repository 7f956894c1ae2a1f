package api

import "time"

// SnapshotInfo describes a snapshot of the control plane, as `stead snapshot inspect` prints it. The settings are without the
// hash key, which is secret.
type SnapshotInfo struct {
	Cluster    ClusterID `json:"cluster"`
	Version    Version   `json:"version"`
	Index      uint64    `json:"index"` // of the last log entry in it
	Level      int       `json:"level"`
	Time       time.Time `json:"time"` // of its state
	Settings   Settings  `json:"settings"`
	Nodes      int       `json:"nodes"`
	Slots      int       `json:"slots"`
	Unassigned int       `json:"unassigned"`
	Recovering int       `json:"recovering"`
	Changes    int       `json:"changes"` // in its history
	Change     ChangeID  `json:"change"`  // the newest one
	Bytes      int64     `json:"bytes"`
	Digest     string    `json:"digest"` // SHA-256 of the file without its header
	Routes     []string  `json:"routes,omitempty"`
	// Added describes the other services in the snapshot, without Bytes and Digest. The other fields describe the first one.
	Added []SnapshotInfo `json:"added,omitempty"`
}

// SnapshotSchedule reports how a member saves snapshots of the control plane to files.
type SnapshotSchedule struct {
	On       bool      // whether it does
	Saved    time.Time // when it saved the last one; zero if it has saved none
	Failures uint64
	Trouble  string // why the last attempt failed; empty if it succeeded
}

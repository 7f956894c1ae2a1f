package api

import "time"

// FileWarning names a file in the directory of a service whose bytes are not replicated, and says what to do about it.
type FileWarning struct {
	Kind   FileWarningKind `json:"kind"`
	Path   string          `json:"path"`              // where the service has or had the file
	KeptAt string          `json:"kept_at,omitempty"` // where the sidecar has put its bytes; empty: they are still at Path
	Reason string          `json:"reason"`
	Remedy string          `json:"remedy"`
	Time   time.Time       `json:"time"`
}

// FileWarningKind says why a file is not replicated.
type FileWarningKind string

// Kinds of FileWarning.
const (
	// FileUnmatched is a file that no pattern covers. It stays behind when its key moves.
	FileUnmatched FileWarningKind = "unmatched"
	// FileSetAside is a database with writes that could not be replicated.
	FileSetAside FileWarningKind = "set_aside"
	// FileDamaged is a database whose bytes changed without SQLite. The sidecar has put the replicated state back.
	FileDamaged FileWarningKind = "damaged"
	// FileUnwatched is a file or directory in which the sidecar cannot see every write.
	FileUnwatched FileWarningKind = "unwatched"
)

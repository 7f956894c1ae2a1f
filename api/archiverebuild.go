package api

import "time"

// ArchiveRebuild is a rebuild from an archive that has begun and not ended. Nodes serve no key meanwhile, and send no alarm.
type ArchiveRebuild struct {
	Archive string    `json:"archive"`     // the ID of the archive that is read
	At      time.Time `json:"at,omitzero"` // the moment to which the keys return; zero: their last state
	// AtText is At as the operator has typed it, in at most 256 bytes. The same command finds the same moment by it later.
	AtText string `json:"at_text,omitempty"`
}

// Validate returns a problem that names the first invalid field, or nil.
func (r ArchiveRebuild) Validate() *Problem {
	switch {
	case !archiveIDForm.MatchString(r.Archive):
		return NewProblem(CodeInvalid, "%q is not 16 hex digits", Truncate(r.Archive)).InField("archive")
	case len(r.AtText) > MetaTextMax || escapeUnprintable(r.AtText) != r.AtText:
		return NewProblem(CodeInvalid, "it is not printable text of at most %d bytes", MetaTextMax).InField("at_text")
	}
	return nil
}

package api

import (
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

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
	// FileHealed is a file with a write that the sidecar had missed. An audit has found it, and it is replicated now.
	FileHealed FileWarningKind = "healed"
	// FileUnwatched is a file or directory in which the sidecar cannot see every write.
	FileUnwatched FileWarningKind = "unwatched"
	// FileSavedLate is a file that a key's program saves after it has responded to a write.
	FileSavedLate FileWarningKind = "saved_late"
)

// FileWarningKinds lists the kinds of FileWarning, the worst first.
var FileWarningKinds = []FileWarningKind{FileSetAside, FileDamaged, FileHealed, FileUnwatched, FileSavedLate, FileUnmatched}

// KeptFile is a version of one of a key's files that a sidecar has set aside.
type KeptFile struct {
	Node NodeID `json:"node"`
	Name string `json:"name"` // of the copy, in set-aside/ of the node's data directory
	// File is its path in the key's directory, encoded as a key is. For a database of --sqlite, it is what stands for the * in the pattern.
	File       string      `json:"file"`
	IsDatabase bool        `json:"database,omitempty"` // of --sqlite
	Version    KeptVersion `json:"version"`
	Time       time.Time   `json:"time"`
	Bytes      int64       `json:"bytes"`
	// Life is that of the key whose file it was. Empty: an earlier version has kept it, or the key has no program of its own.
	Life Life `json:"life,omitempty"`
}

// KeptVersion says what a KeptFile has.
type KeptVersion string

// Versions of a KeptFile.
const (
	KeptOfReplicas KeptVersion = "replicas" // what the replicas had, before they took a change that may be damage
	KeptOfDisk     KeptVersion = "disk"     // what the node's disk had, before the replicas' version was put in its place
	KeptUnusable   KeptVersion = "unusable" // only a part of the file, or a file whose path is not known any more
)

// Limits of a FileReport.
const (
	FileExamplesMax = 5   // for each kind
	FileTextMax     = 512 // bytes in each text of an example
)

// FileReport is what a sidecar says about the files of its service that are not replicated.
type FileReport struct {
	// Kinds has an entry for each kind of which there are files, the worst first.
	Kinds []FileCount `json:"kinds"`
	// Examples are some of the files. Their names may contain keys, so only operators see them, in GET /v1/nodes/{id}.
	Examples []FileWarning `json:"examples,omitempty"`
	// Audit is missing if the sidecar has found no difference, and no file waits for an audit.
	Audit AuditReport `json:"audit,omitzero"`
}

// AuditReport says how a sidecar's audits are doing, which read the service's files again and compare them with the replicated state.
type AuditReport struct {
	Differences   uint64 `json:"differences"`    // that were found since the sidecar has started
	Waiting       int    `json:"waiting"`        // databases and directories with writes that no audit has covered
	OldestSeconds int64  `json:"oldest_seconds"` // since the oldest of these writes
}

// FileCount is the number of a node's files of one kind.
type FileCount struct {
	Kind  FileWarningKind `json:"kind"`
	Count int             `json:"count"`
	More  bool            `json:"more,omitempty"` // there were too many to count them all
}

// String returns the number with its noun, such as "1 file" or "more than 1000 files".
func (c FileCount) String() string {
	text := strconv.Itoa(c.Count) + " file"
	if c.Count != 1 {
		text += "s"
	}
	if c.More {
		return "more than " + text
	}
	return text
}

// CountOf returns the number of files of one kind.
func (r FileReport) CountOf(kind FileWarningKind) FileCount {
	for _, count := range r.Kinds {
		if count.Kind == kind {
			return count
		}
	}
	return FileCount{Kind: kind}
}

// ExamplesOf returns the examples of one kind.
func (r FileReport) ExamplesOf(kind FileWarningKind) []FileWarning {
	return slices.DeleteFunc(slices.Clone(r.Examples), func(w FileWarning) bool { return w.Kind != kind })
}

// Limited returns the report within its limits, without kinds that this version does not know. Its texts can be printed: bytes that are
// not UTF-8 and control characters are escaped as in Go, and a long text loses its middle.
func (r FileReport) Limited() FileReport {
	limited := FileReport{Kinds: []FileCount{}, Audit: r.Audit}
	for _, kind := range FileWarningKinds {
		count := r.CountOf(kind)
		if count.Count <= 0 {
			continue
		}
		limited.Kinds = append(limited.Kinds, count)
		examples := r.ExamplesOf(kind)
		for _, w := range examples[:min(len(examples), FileExamplesMax)] {
			for _, text := range []*string{&w.Path, &w.KeptAt, &w.Reason, &w.Remedy} {
				*text = withoutMiddle(escapeUnprintable(*text), FileTextMax)
			}
			limited.Examples = append(limited.Examples, w)
		}
	}
	return limited
}

func escapeUnprintable(text string) string {
	var escaped strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		part := text[:size]
		if !strconv.IsPrint(r) || !utf8.ValidString(part) {
			part = strings.Trim(strconv.Quote(part), `"`)
		}
		escaped.WriteString(part)
		text = text[size:]
	}
	return escaped.String()
}

// withoutMiddle shortens a text to at most lengthMax bytes. It keeps the end, because a path has the file's name there.
func withoutMiddle(text string, lengthMax int) string {
	if len(text) <= lengthMax {
		return text
	}
	const gap = "…"
	half := (lengthMax - len(gap)) / 2
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}

package keydir

import (
	"bytes"
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/verdict"
)

// A service that has all directories cannot be stopped for one key, and its directories have no guards. So the node keeps what the
// replicas had of a plain file whose change looks like damage. None of this applies to a key's own program.
const (
	// headSize is how many bytes at the start of a file may be a header, in which a program counts what it appends.
	headSize   = 64
	sectorSize = 512
)

// oddityOf says why a change that has overwritten stored bytes looks like damage, or returns "".
func (s *survey) oddityOf(changes *plainChanges, base entry, isInPlace bool) string {
	v := changes.version
	trace := s.traceOf(v.path)
	isUnrequested := trace.Write != verdict.InRequest
	isBuiltUpon := trace.Write == verdict.WhileIdle && trace.IsReused
	switch {
	case !s.host.isShared(), s.notes[v.path].isOfJob:
		return ""
	case isUnrequested && v.size < base.size && (isBuiltUpon || s.isBeginning(changes, base)):
		return "it was cut short outside of a request, by the program or by something else"
	case isUnrequested && v.modified < base.modified:
		return "an older file was put in its place outside of a request"
	case isInPlace && s.notes[v.path].isUnverified:
		return "it was overwritten before it was verified"
	case isInPlace && v.size > base.size && s.hasRottenBeginning(changes, base):
		return "the program has appended to it, and one of its earlier bits or sectors has changed, too"
	default:
		return ""
	}
}

// isBeginning reports whether a file that has shrunk has only stored bytes.
func (s *survey) isBeginning(changes *plainChanges, base entry) bool {
	if len(changes.numbers) != 1 {
		return len(changes.numbers) == 0
	}
	is, was := s.bothPages(changes, base, changes.numbers[0])
	return is != nil && bytes.Equal(is, was)
}

// hasRottenBeginning reports whether the stored part of a file that has grown differs as after a fault of a disk: in one bit, or by
// zeros in place of whole sectors. Once a file was overwritten, that counts as its program's habit.
func (s *survey) hasRottenBeginning(changes *plainChanges, base entry) bool {
	habit := s.notes[base.path].habit
	hasSeveralPages := len(changes.numbers) > 1 && int64(changes.numbers[1])*pageSize <= base.size
	if habit == overwrites || hasSeveralPages {
		return false
	}
	is, was := s.bothPages(changes, base, changes.numbers[0])
	if audit.DiffersInOneBit(is, was) {
		isInHead := changes.numbers[0] == 1 && !bytes.HasPrefix(is, was[:min(headSize, len(was))])
		return habit == appends || !isInHead
	}
	for at := 0; at < len(is); at += sectorSize {
		sector := is[at:min(at+sectorSize, len(is))]
		if !bytes.HasPrefix(was[at:], sector) && slices.Max(sector) != 0 {
			return false
		}
	}
	return !bytes.Equal(is, was)
}

// bothPages returns the part of a page that both the file and the store have, from each. They are nil after an error.
func (s *survey) bothPages(changes *plainChanges, base entry, number uint32) (is, was []byte) {
	stored, done := s.storedPages(base)
	defer done()
	is, was = make([]byte, pageSize), make([]byte, pageSize)
	at := int64(number-1) * pageSize
	if stored == nil || stored.ReadPage(number, was) != nil || readAt(changes.file, is, at) != nil {
		return nil, nil
	}
	size := min(pageSize, min(base.size, changes.version.size)-at)
	return is[:size], was[:size]
}

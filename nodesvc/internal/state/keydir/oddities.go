package keydir

import (
	"bytes"
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
)

// A service that has all directories cannot be stopped for one key, and its directories have no guards. So the node keeps what the
// replicas had of a plain file whose change looks like damage. None of this applies to a key's own program.
const (
	// headSize is how many bytes at the start of a file may be a header, in which a program counts what it appends.
	headSize   = 64
	sectorSize = 512
)

// oddityOf says why a change that has overwritten stored bytes looks like damage, or returns "".
func (c *cut) oddityOf(changes *plainChanges, base dirstore.Entry, isInPlace bool) string {
	v := changes.version
	trace := c.how.traceOf(v.Path)
	isUnrequested := trace.Write != verdict.InRequest
	isBuiltUpon := trace.Write == verdict.WhileIdle && trace.IsReused
	switch {
	case !c.host.Local.IsShared(), c.baseline.notes[v.Path].isOfJob:
		return ""
	case isUnrequested && v.Size < base.Size && (isBuiltUpon || c.isBeginning(changes, base)):
		return "it was cut short outside of a request, by the program or by something else"
	case isUnrequested && v.Modified < base.Modified:
		return "an older file was put in its place outside of a request"
	case isInPlace && c.baseline.notes[v.Path].isUnverified:
		return "it was overwritten before it was verified"
	case isInPlace && v.Size > base.Size && c.hasRottenBeginning(changes, base):
		return "the program has appended to it, and one of its earlier bits or sectors has changed, too"
	default:
		return ""
	}
}

// isBeginning reports whether a file that has shrunk has only stored bytes.
func (c *cut) isBeginning(changes *plainChanges, base dirstore.Entry) bool {
	if len(changes.numbers) != 1 {
		return len(changes.numbers) == 0
	}
	is, was := c.bothPages(changes, base, changes.numbers[0])
	return is != nil && bytes.Equal(is, was)
}

// hasRottenBeginning reports whether the stored part of a file that has grown differs as after a fault of a disk: in one bit, or by
// zeros in place of whole sectors. Once a file was overwritten, that counts as its program's habit.
func (c *cut) hasRottenBeginning(changes *plainChanges, base dirstore.Entry) bool {
	habit := c.baseline.notes[base.Path].habit
	hasSeveralPages := len(changes.numbers) > 1 && int64(changes.numbers[1])*dirstore.PageSize <= base.Size
	if habit == overwrites || hasSeveralPages {
		return false
	}
	is, was := c.bothPages(changes, base, changes.numbers[0])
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
func (c *cut) bothPages(changes *plainChanges, base dirstore.Entry, number uint32) (is, was []byte) {
	stored, done := c.host.Local.StoredPages(c.tree.slot, c.tree.key, base)
	defer done()
	is = make([]byte, dirstore.PageSize)
	was = make([]byte, dirstore.PageSize)
	at := int64(number-1) * dirstore.PageSize
	if stored == nil || stored.ReadPage(number, was) != nil || filestat.ReadAt(changes.File, is, at) != nil {
		return nil, nil
	}
	size := min(dirstore.PageSize, min(base.Size, changes.version.Size)-at)
	return is[:size], was[:size]
}

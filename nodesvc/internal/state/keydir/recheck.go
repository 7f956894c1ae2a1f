package keydir

import (
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// A write to a file explains every difference in it, and so would hide rot. After a pause, the files that the next write will probably
// extend are therefore compared first: the last recheckFilesMax that have grown, if they are closed and have at most recheckSizeMax bytes.
const (
	recheckAfter    = 50 * time.Millisecond
	recheckFilesMax = 4
	recheckSizeMax  = 256 << 10
)

// extended is a file that has grown.
type extended struct {
	name       string
	comparedAt time.Time
}

// noteExtended is called when the store has a version in place of base. A shared service has oddities.go instead.
func (b *baseline) noteExtended(v *version, base dirstore.Entry) {
	b.extended = slices.DeleteFunc(b.extended, func(f extended) bool { return f.name == v.Path })
	if v.habitSince(base) != appends || v.Size > recheckSizeMax || b.writers[v.Path] != nil || b.host.Local.IsShared() {
		return
	}
	if len(b.extended) == recheckFilesMax {
		b.extended = slices.Delete(b.extended, 0, 1)
	}
	b.extended = append(b.extended, extended{v.Path, time.Now()})
}

// Recheck reports whether a cut should precede a request that may write. For databases, see dbfile.File.Recheck.
func (d *Directory) Recheck() (isDue bool) {
	for i, f := range d.baseline.extended {
		if time.Since(f.comparedAt) < recheckAfter || d.baseline.index.Entries[f.name].Kind != dirstore.KindPlain {
			continue
		}
		d.baseline.extended[i].comparedAt = time.Now()
		d.baseline.notes.change(f.name, func(n *fileNote) { n.isUnverified = true })
		d.events.addMark(f.name, markOpened|markRead)
		isDue = true
	}
	for _, db := range d.events.openedDatabases() {
		if db.file.Recheck() {
			isDue = true
		}
	}
	return isDue
}

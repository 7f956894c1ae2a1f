package keydir

import (
	"io/fs"
	"os"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// When a directory is renamed, Linux changes neither the inodes nor the times of its files. So a cut moves their entries, and reads none
// of them. A file that is renamed itself gets a new time of change, which could hide a write, so that one is read.

// hasOnlyMoved reports whether a file has the bytes that the store has at its former path.
func (r *plainReader) hasOnlyMoved(name string, file *os.File, info fs.FileInfo) bool {
	now := filestat.StampOf(info)
	former, hasMoved := r.survey.former[now.Inode]
	if !hasMoved || r.findings.next[name] != nil || r.host.Local.IsShared() || filestat.NamesOf(info) > 1 {
		return false
	}
	known := r.baseline.stamps.Files[former]
	base := r.survey.baseOf(name, now.Inode)
	if base.Path != former || base.Kind != dirstore.KindPlain || known.Tag != base.Tag || known.Stamp != now {
		return false
	}
	marks := r.survey.seen[name].mark | r.findings.taken[name] | r.findings.taken[former]
	if marks&(markChanged|markClosed|markMapped) != 0 || r.baseline.writers[former] != nil || r.baseline.notes[former].isAppended {
		return false
	}
	// The marks have all writes from before the cut. A later one changes the stamp, unless that is from the same tick of the clock.
	if r.budget.began.Sub(time.Unix(0, now.Changed)) <= restAfter || !r.host.stampsMappings() {
		return false
	}
	isOpen, _ := filestat.HasWriter(file) // true after an error
	return !isOpen
}

// addMoved adds such a file to the cut. It stays as audited and as verified as it was.
func (r *plainReader) addMoved(name string, info fs.FileInfo) {
	before := r.findings.entryAt(name)
	v, base := r.survey.claim(name, info)
	v.Kind = dirstore.KindPlain
	v.Size = base.Size
	v.Attributes = base.Attributes
	v.stamp = filestat.StampOf(info)
	v.standing = r.baseline.stamps.Files[base.Path].Standing
	isUnverified := r.baseline.notes[base.Path].isUnverified
	v.accept = func() {
		r.baseline.notes.change(name, func(n *fileNote) { *n = fileNote{isUnverified: isUnverified} })
	}
	delete(r.baseline.writers, name)
	r.findings.set(v, before, r.survey.seen[name].mark)
}

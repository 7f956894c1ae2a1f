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
func (c *cut) hasOnlyMoved(name string, file *os.File, info fs.FileInfo) bool {
	now := filestat.StampOf(info)
	former, hasMoved := c.survey.former[now.Inode]
	if !hasMoved || c.findings.next[name] != nil || c.host.Local.IsShared() || filestat.NamesOf(info) > 1 {
		return false
	}
	known := c.baseline.stamps.Files[former]
	base := c.baseOf(name, now.Inode)
	if base.Path != former || base.Kind != dirstore.KindPlain || known.Tag != base.Tag || known.Stamp != now {
		return false
	}
	marks := c.survey.seen[name].mark | c.findings.taken[name] | c.findings.taken[former]
	if marks&(markChanged|markClosed|markMapped) != 0 || c.baseline.writers[former] != nil || c.baseline.notes[former].isAppended {
		return false
	}
	// The marks have all writes from before the cut. A later one changes the stamp, unless that is from the same tick of the clock.
	if c.budget.began.Sub(time.Unix(0, now.Changed)) <= restAfter || !c.host.stampsMappings() {
		return false
	}
	isOpen, _ := filestat.HasWriter(file) // true after an error
	return !isOpen
}

// addMoved adds such a file to the cut. It stays as audited and as verified as it was.
func (c *cut) addMoved(name string, info fs.FileInfo) {
	before := c.findings.entryAt(name)
	v, base := c.claim(name, info)
	v.Kind = dirstore.KindPlain
	v.Size = base.Size
	v.Attributes = base.Attributes
	v.stamp = filestat.StampOf(info)
	v.standing = c.baseline.stamps.Files[base.Path].Standing
	isUnverified := c.baseline.notes[base.Path].isUnverified
	v.accept = func() {
		c.baseline.notes.change(name, func(n *fileNote) { *n = fileNote{isUnverified: isUnverified} })
	}
	delete(c.baseline.writers, name)
	c.set(v, before, c.survey.seen[name].mark)
}

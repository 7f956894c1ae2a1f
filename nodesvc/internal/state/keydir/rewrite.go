package keydir

import (
	"cmp"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/rewrite"
)

// A cut finds the facts about a file that is being rewritten, and does what package rewrite decides.

func (c *cut) occasion() rewrite.Cut {
	return rewrite.Cut{
		Now: time.Now(), MayLeave: c.how.LeavesHalves && !c.events.hasUploads(), IsFirst: c.how.IsFirst, HasEnded: c.how.Program == nil,
		IsStopping: !c.baseline.stopBegan.IsZero(), HasEndedWell: c.how.HasEndedWell, OpenFlags: c.how.OpenFlags,
	}
}

// rewriteFacts describes a file that the cut has just compared.
func (c *cut) rewriteFacts(changes *plainChanges, base dirstore.Entry, isOpen bool) rewrite.File {
	v := changes.version
	database, suffix := dirstore.SplitBeside(v.Path)
	isBesideDatabase := suffix != "" && c.findings.kindAt(database).HasContent()
	stopBegan := c.baseline.stopBegan
	wasBusy := !stopBegan.IsZero() && stopBegan.Sub(c.baseline.notes[v.Path].rewrittenAt) < patience
	return rewrite.File{
		IsCutOff: wasBusy && v.Size < base.Size && c.isBeginning(changes, base),
		Stamp:    v.stamp, StoredSize: base.Size, IsOpen: isOpen, IsOverwritten: v.isOverwritten, IsAllNew: changes.areAll(),
		IsReplaced: base.Kind.HasContent() && !c.findings.isInPlace(v, base), IsOfDatabase: isBesideDatabase || c.baseline.notes[v.Path].isOpaque,
	}
}

// noteRewrite remembers that the program rewrites a file by itself. It may begin again between the last cut and its end.
func (c *cut) noteRewrite(v *version, base dirstore.Entry, m mark) {
	isWrittenAnew := m&markClosed != 0 && m&markChanged != 0 && c.findings.isInPlace(v, base) && v.habitSince(base) != appends
	if isWrittenAnew && c.how.LeavesHalves && c.baseline.stopBegan.IsZero() {
		c.baseline.notes.change(v.Path, func(n *fileNote) { n.rewrittenAt = time.Now() })
	}
}

// leave has the store keep what it has at a path, whatever earlier passes have found there.
func (f *findings) leave(name string) {
	f.release(name)
	delete(f.next, name)
}

// noteHalf has the store retain what it has at a path, when it next takes the file there. That outlasts a cut that fails.
func (b *baseline) noteHalf(name string) {
	b.notes.change(name, func(n *fileNote) { n.mayBeHalf = true })
}

// spareWhole gives a version pages of its own, if it may be half of the stored one. dropPages then retains that.
func (c *cut) spareWhole(changes *plainChanges, base dirstore.Entry) {
	v := changes.version
	if !c.baseline.notes[v.Path].mayBeHalf || !v.isOverwritten || v.ID != base.ID || base.Size == 0 || changes.skipped > 0 {
		return
	}
	c.findings.release(v.Path)
	c.findings.lastID++
	v.ID = c.findings.lastID
	c.findings.next[v.Path].ID = v.ID
	c.findings.claims[v.ID] = v.Path
	c.findings.wholes = append(c.findings.wholes, base.ID)
}

// eachWriter yields those of the last cut, inside and outside of the volumes.
func (d *Directory) eachWriter(yield func(*rewrite.Writer) bool) {
	for _, w := range d.baseline.writers {
		if !yield(&w.Writer) {
			return
		}
	}
	if d.outside != nil {
		d.outside.EachWriter(yield)
	}
}

// IsRewriting reports whether the last cut has found a rewrite that goes on.
func (d *Directory) IsRewriting() bool {
	for w := range d.eachWriter {
		if w.GoesOn(time.Now()) {
			return true
		}
	}
	return false
}

// HasHalves reports whether the last cut has left a file out.
func (d *Directory) HasHalves() bool {
	for w := range d.eachWriter {
		if w.IsHalf() {
			return true
		}
	}
	return false
}

// IsHalf reports whether the last cut has left the file at a path out.
func (d *Directory) IsHalf(name string) bool {
	w := d.baseline.writers[name]
	return w != nil && w.IsHalf()
}

// NoteStop is called after a cut, just before the program gets a signal that may end it. The files that the cut has left out then keep
// their stored versions, even if they are closed. began is when the caller began to wait for rewrites.
func (d *Directory) NoteStop(began time.Time) {
	d.baseline.stopBegan = cmp.Or(d.baseline.stopBegan, began)
	for w := range d.eachWriter {
		w.NoteStop()
	}
}

// NoteRestart undoes NoteStop for a directory without halves, which the next process of a service goes on to use.
func (d *Directory) NoteRestart() { d.baseline.stopBegan = time.Time{} }

// CloseWithHalves is Close for a directory whose last cut has left files out. The caller calls place.Placer.Clean, which sets them aside,
// also those from outside of the volumes.
func (d *Directory) CloseWithHalves() error {
	defer d.Close()
	return d.newCut(Cut{}).copyOutside()
}

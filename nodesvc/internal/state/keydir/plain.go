package keydir

import (
	"io/fs"
	"os"
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/rewrite"
)

// readPlain adds a plain file to the cut, if it may have changed.
func (c *cut) readPlain(name string, found sighting) error {
	before := c.findings.entryAt(name)
	m := found.mark
	isTouched := c.isTouched(name, found)
	isUnused := !isTouched && m&markOpened == 0
	staysOpen := c.baseline.writers[name] != nil && m&markClosed == 0
	isResting := staysOpen && c.rests(name, filestat.StampOf(found.info), m)
	if isUnused || isResting {
		return nil
	}
	file, info, err := c.tree.open(name, found.info)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := c.checkSize(name, info.Size()); err != nil {
		return err
	}
	if c.leavesOut(name, file, info) {
		return nil
	}
	if c.rests(name, filestat.StampOf(info), m) {
		return c.followResting(name, file)
	}
	if c.hasOnlyMoved(name, file, info) {
		c.addMoved(name, info)
		return nil
	}
	if !isTouched {
		isOpen, err := filestat.HasWriter(file)
		isSame := !isOpen && c.isAsStored(file, before, m)
		if err != nil || isSame {
			return err
		}
	}
	return c.addPlain(name, file, info, m)
}

// isTouched reports whether there is more reason to read a file than that it was opened.
func (c *cut) isTouched(name string, found sighting) bool {
	before := c.findings.entryAt(name)
	now := filestat.StampOf(found.info)
	hasEvents := found.mark&^(markOpened|markRead|markJournaled) != 0
	isOther := before.Kind != dirstore.KindPlain || now != c.findings.stampAt(name) || before.Links != c.survey.links[now.Inode]
	isDue := c.how.Program == nil && c.baseline.notes[name].isAppended
	return hasEvents || isOther || isDue
}

// addPlain reads a file, and has the commit change the pages that differ.
func (c *cut) addPlain(name string, file *os.File, info fs.FileInfo, m mark) error {
	before := c.findings.entryAt(name)
	if c.baseline.writers[name] != nil {
		c.findings.taken[name] |= markMapped
	}
	attributes, err := c.findings.attributesOf(file)
	if err != nil {
		return err
	}
	earlier := c.findings.next[name]
	v, base := c.claim(name, info)
	v.Attributes = attributes
	v.Kind = dirstore.KindPlain
	v.Size = info.Size()
	v.stamp = filestat.StampOf(info)
	v.accessed = filestat.AccessOf(info)
	changes, err := c.comparePlain(file, v, base, m)
	if err != nil {
		return err
	}
	action, err := c.judgeWriter(changes, base, m)
	switch {
	case err != nil:
		return err
	case action == rewrite.Wait:
		c.wait(name, m&^markNamed) // otherwise the next pass takes it for a new writer, and waits afresh
		return nil
	case action == rewrite.Leave:
		c.findings.leave(name)
		return nil
	case action == rewrite.Retain:
		c.baseline.noteHalf(name)
	}
	return c.takePlain(changes, earlier, before, base, m)
}

// takePlain adds a file that was compared with base. Before, the cut had another entry at its path, and perhaps an earlier version.
func (c *cut) takePlain(changes *plainChanges, earlier *version, before, base dirstore.Entry, m mark) error {
	v := changes.version
	if err := c.judgePlain(changes, base, m); err != nil {
		return err
	}
	c.spareWhole(changes, base)
	if err := c.stagePlain(changes, earlier, base); err != nil {
		return err
	}
	v.accept = func() { c.baseline.acceptPlain(v, base, changes.skipped > 0) }
	wasChanged := c.progress.isChanged
	c.set(v, c.withWaitingTime(before, v), m)
	onlyGrows := c.baseline.writers[v.Path] != nil && !v.isOverwritten && m&markNamed == 0
	if onlyGrows && (v.lags || c.host.Local.IsShared()) {
		c.progress.isChanged = wasChanged // it only grows, and its writer is not paused for that
	}
	return nil
}

// isAsStored reports whether a file that the program has only opened can go unread, or has the stored bytes. A response that has them
// waits for this. It reads small files each time, and once those that the wake has left unverified.
func (c *cut) isAsStored(file *os.File, stored dirstore.Entry, m mark) bool {
	note := c.baseline.notes[stored.Path]
	isDue := stored.Size <= filestat.ReadSize || note.isUnverified
	if m&markRead == 0 || !isDue || note.isAppended || c.findings.next[stored.Path] != nil {
		return true
	}
	changes, err := c.comparePlain(file, &version{Entry: stored}, stored, markChanged|markClosed)
	if err != nil || len(changes.numbers) > 0 {
		return false
	}
	c.baseline.notes.change(stored.Path, func(n *fileNote) { n.isUnverified = false })
	return true
}

func (v *version) habitSince(base dirstore.Entry) habit {
	switch {
	case v.isOverwritten:
		return overwrites
	case base.Path == v.Path && base.Size > 0 && v.Size > base.Size:
		return appends
	default:
		return unseen
	}
}

// repeats reports whether the commit has the pages of a plain file from an earlier pass. It does not if another file has taken the path,
// even one with the same bytes: see claim.
func (v *version) repeats(earlier *version) bool {
	isSameFile := earlier.Kind == dirstore.KindPlain && earlier.ID == v.ID && earlier.stamp.Inode == v.stamp.Inode
	return isSameFile && earlier.Size == v.Size && slices.Equal(earlier.hashes, v.hashes)
}

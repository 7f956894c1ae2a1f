package keydir

import (
	"io/fs"
	"os"
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// plainReader adds plain files to the findings of a cut. It decides how much of each one it reads, and when it stages the pages.
type plainReader struct {
	how      *Cut
	host     *Host
	tree     *tree
	events   *events
	baseline *baseline
	budget   *budget
	progress *progress
	findings *findings
	survey   *survey
	judge    *judge

	stagesAtOnce bool // see stageGrown
}

// read adds a plain file to the cut, if it may have changed.
func (r *plainReader) read(name string, found sighting) error {
	before := r.findings.entryAt(name)
	m := found.mark
	isTouched := r.isTouched(name, found)
	isUnused := !isTouched && m&markOpened == 0
	staysOpen := r.baseline.writers[name] != nil && m&markClosed == 0
	isResting := staysOpen && r.rests(name, filestat.StampOf(found.info), m)
	if isUnused || isResting {
		return nil
	}
	file, info, err := r.tree.open(name, found.info)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := r.survey.checkSize(name, info.Size()); err != nil {
		return err
	}
	if r.rests(name, filestat.StampOf(info), m) {
		return r.followResting(name, file)
	}
	if r.hasOnlyMoved(name, file, info) {
		r.addMoved(name, info)
		return nil
	}
	if !isTouched {
		isOpen, err := filestat.HasWriter(file)
		isSame := !isOpen && r.isAsStored(file, before, m)
		if err != nil || isSame {
			return err
		}
	}
	return r.add(name, file, info, m)
}

// isTouched reports whether there is more reason to read a file than that it was opened.
func (r *plainReader) isTouched(name string, found sighting) bool {
	before := r.findings.entryAt(name)
	now := filestat.StampOf(found.info)
	hasEvents := found.mark&^(markOpened|markRead|markJournaled) != 0
	isOther := before.Kind != dirstore.KindPlain || now != r.findings.stampAt(name) || before.Links != r.survey.links[now.Inode]
	isDue := r.how.Program == nil && r.baseline.notes[name].isAppended
	return hasEvents || isOther || isDue
}

// add reads a file, and has the commit change the pages that differ.
func (r *plainReader) add(name string, file *os.File, info fs.FileInfo, m mark) error {
	before := r.findings.entryAt(name)
	if r.baseline.writers[name] != nil {
		r.findings.taken[name] |= markMapped
	}
	attributes, err := r.findings.attributesOf(file)
	if err != nil {
		return err
	}
	earlier := r.findings.next[name]
	v, base := r.survey.claim(name, info)
	v.Attributes = attributes
	v.Kind = dirstore.KindPlain
	v.Size = info.Size()
	v.stamp = filestat.StampOf(info)
	v.accessed = filestat.AccessOf(info)
	changes, err := r.compare(file, v, base, m)
	if err != nil {
		return err
	}
	if isHalf, err := r.isHalfWritten(changes, base, m); isHalf || err != nil {
		return err
	}
	if err := r.judge.judgePlain(changes, base, m); err != nil {
		return err
	}
	if err := r.stage(changes, earlier, base); err != nil {
		return err
	}
	v.accept = func() { r.baseline.acceptPlain(v, base, changes.skipped > 0) }
	wasChanged := r.progress.isChanged
	r.findings.set(v, r.withWaitingTime(before, v), m)
	onlyGrows := r.baseline.writers[name] != nil && !v.isOverwritten && m&markNamed == 0
	if onlyGrows && (v.lags || r.host.Local.IsShared()) {
		r.progress.isChanged = wasChanged // it only grows, and its writer is not paused for that
	}
	return nil
}

// isAsStored reports whether a file that the program has only opened can go unread, or has the stored bytes. A response that has them
// waits for this. It reads small files each time, and once those that the wake has left unverified.
func (r *plainReader) isAsStored(file *os.File, stored dirstore.Entry, m mark) bool {
	note := r.baseline.notes[stored.Path]
	isDue := stored.Size <= filestat.ReadSize || note.isUnverified
	if m&markRead == 0 || !isDue || note.isAppended || r.findings.next[stored.Path] != nil {
		return true
	}
	changes, err := r.compare(file, &version{Entry: stored}, stored, markChanged|markClosed)
	if err != nil || len(changes.numbers) > 0 {
		return false
	}
	r.baseline.notes.change(stored.Path, func(n *fileNote) { n.isUnverified = false })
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

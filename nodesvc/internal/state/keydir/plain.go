package keydir

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// open opens the regular file that a pass has seen.
func (c *cut) open(name string, seen fs.FileInfo) (*os.File, fs.FileInfo, error) {
	file, err := filestat.OpenUnseen(c.root, name)
	if err != nil {
		return nil, nil, err
	}
	c.forgetOpen(name)
	info, err := file.Stat()
	if err != nil || !safedir.SameFile(info, seen) {
		return nil, nil, errors.Join(fs.ErrNotExist, file.Close())
	}
	return file, info, nil
}

// readPlain adds a plain file to the cut, if it may have changed.
func (s *survey) readPlain(name string, found sighting) error {
	before := s.entryAt(name)
	m := found.mark
	isTouched := s.isTouched(name, found)
	isUnused := !isTouched && m&markOpened == 0
	staysOpen := s.writers[name] != nil && m&markClosed == 0
	isResting := staysOpen && s.rests(name, filestat.StampOf(found.info), m)
	if isUnused || isResting {
		return nil
	}
	file, info, err := s.open(name, found.info)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := s.checkSize(name, info.Size()); err != nil {
		return err
	}
	if s.rests(name, filestat.StampOf(info), m) {
		return s.followResting(name, file)
	}
	if s.hasOnlyMoved(name, file, info) {
		s.addMoved(name, info)
		return nil
	}
	if !isTouched {
		isOpen, err := filestat.HasWriter(file)
		isSame := !isOpen && s.isAsStored(file, before, m)
		if err != nil || isSame {
			return err
		}
	}
	return s.addPlain(name, file, info, m)
}

// isTouched reports whether there is more reason to read a file than that it was opened.
func (s *survey) isTouched(name string, found sighting) bool {
	before := s.entryAt(name)
	now := filestat.StampOf(found.info)
	hasEvents := found.mark&^(markOpened|markRead|markJournaled) != 0
	isOther := before.Kind != dirstore.KindPlain || now != s.stampAt(name) || before.Links != s.links[now.Inode]
	isDue := s.Program == nil && s.notes[name].isAppended
	return hasEvents || isOther || isDue
}

// addPlain reads a file, and has the commit change the pages that differ.
func (s *survey) addPlain(name string, file *os.File, info fs.FileInfo, m mark) error {
	before := s.entryAt(name)
	if s.writers[name] != nil {
		s.taken[name] |= markMapped
	}
	attributes, err := s.attributesOf(file)
	if err != nil {
		return err
	}
	earlier := s.next[name]
	v, base := s.claim(name, info)
	v.Attributes = attributes
	v.Kind = dirstore.KindPlain
	v.Size = info.Size()
	v.stamp = filestat.StampOf(info)
	v.accessed = filestat.AccessOf(info)
	changes, err := s.comparePlain(file, v, base, m)
	if err != nil {
		return err
	}
	if isHalf, err := s.isHalfWritten(changes, base, m); isHalf || err != nil {
		return err
	}
	if err := s.judgePlain(changes, base, m); err != nil {
		return err
	}
	if err := s.stagePlain(changes, earlier, base); err != nil {
		return err
	}
	v.accept = func() { s.acceptPlain(v, base, changes.skipped > 0) }
	wasChanged := s.isChanged
	s.set(v, s.withWaitingTime(before, v), m)
	onlyGrows := s.writers[name] != nil && !v.isOverwritten && m&markNamed == 0
	if onlyGrows && (v.lags || s.host.Local.IsShared()) {
		s.isChanged = wasChanged // it only grows, and its writer is not paused for that
	}
	return nil
}

// isAsStored reports whether a file that the program has only opened can go unread, or has the stored bytes. A response that has them
// waits for this. It reads small files each time, and once those that the wake has left unverified.
func (s *survey) isAsStored(file *os.File, stored dirstore.Entry, m mark) bool {
	note := s.notes[stored.Path]
	isDue := stored.Size <= filestat.ReadSize || note.isUnverified
	if m&markRead == 0 || !isDue || note.isAppended || s.next[stored.Path] != nil {
		return true
	}
	changes, err := s.comparePlain(file, &version{Entry: stored}, stored, markChanged|markClosed)
	if err != nil || len(changes.numbers) > 0 {
		return false
	}
	s.notes.change(stored.Path, func(n *fileNote) { n.isUnverified = false })
	return true
}

// acceptPlain notes that the store has a version in place of base. lacksHashes says that the version has only those of its end.
func (d *Directory) acceptPlain(v *version, base dirstore.Entry, lacksHashes bool) {
	d.hashes[v.ID] = v.hashes
	if lacksHashes {
		delete(d.hashes, v.ID)
	}
	d.noteExtended(v, base)
	isAppended := lacksHashes || v.lags
	d.notes.change(v.Path, func(n *fileNote) {
		n.isAppended = isAppended
		n.isUnverified = false
		n.restsAt = filestat.Stamp{}
		if !v.restsBriefly {
			n.restsAt = v.restsAt
		}
		if d.host.Local.IsShared() {
			n.habit = max(n.habit, v.habitSince(base))
		}
	})
	if w := d.writers[v.Path]; w != nil {
		w.habit = max(w.habit, appends)
		w.isShared = w.isShared && isAppended
	}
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

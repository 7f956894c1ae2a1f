package keydir

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// isDatabase reports whether a file is to be read as a database. If it has become one, it is followed from now on.
func (s *survey) isDatabase(name string, found sighting) (bool, error) {
	db := s.databaseAt(name)
	inode := filestat.StampOf(found.info).Inode
	if found.mark&markNamed != 0 {
		s.notes.change(name, func(n *fileNote) { n.isOpaque = false })
	}
	if db != nil && found.mark&(markNamed|markLost) == 0 && s.stampAt(name).Inode == inode && db.inode == inode && found.info.Size() > 0 {
		return true, nil
	}
	kinds := []dirstore.Kind{s.kindAt(name), s.index.Entries[name].Kind, s.index.Entries[s.former[inode]].Kind}
	wasOne := db != nil || slices.Contains(kinds, dirstore.KindDatabase)
	w := s.writers[name]
	isKeptOpen := w != nil && w.isLasting && w.habit == overwrites && !w.isExamined && found.info.Size() >= dbformat.HeaderSize
	hasSigns := wasOne || found.mark&markJournaled != 0 || s.hasJournal(name, found)
	mayBeOne := hasSigns || isKeptOpen
	if s.notes[name].isOpaque || !mayBeOne || s.isCopy(name) {
		return false, nil
	}
	file, _, err := s.open(name, found.info)
	if err != nil {
		return false, err
	}
	defer file.Close()
	if !hasSigns { // with locking_mode=EXCLUSIVE and no journal, nothing would show the end of a transaction
		w.isExamined = !filestat.IsLocked(file)
		if !w.isExamined {
			return false, nil
		}
	}
	filestat.StopReadahead(file) // see filestat.Holes
	header := make([]byte, dbformat.HeaderSize)
	if err := filestat.ReadAt(file, header, 0); err != nil {
		return false, err
	}
	if _, err := dbformat.PageSizeOf(header); err != nil {
		return false, nil
	}
	if !wasOne && s.isUploadedWithOthers(name, file) {
		return false, nil
	}
	s.dropDatabase(name)
	s.addDatabase(name, filestat.DatabaseStamp(s.root, name), false)
	s.markBesides(name)
	delete(s.writers, name)
	return true, nil
}

// isUploadedWithOthers reports whether a file has a log or journal beside it, although SQLite is not using it. A client may have uploaded
// them, so they all keep their bytes. SQLite has a lock for as long as it has a log open, and keeps a journal that is not in use empty,
// or with zeros at its start.
func (s *survey) isUploadedWithOthers(name string, file *os.File) bool {
	if filestat.IsLocked(file) {
		return false
	}
	for _, suffix := range dbpath.Suffixes {
		if info, err := s.root.Lstat(name + suffix); suffix == "" || err != nil || !info.Mode().IsRegular() {
			continue
		}
		if isOpen, _ := filestat.HasWriter(file); suffix != "-journal" || !isOpen || !s.beginsWithZero(name+suffix) {
			return true
		}
	}
	return false
}

func (s *survey) beginsWithZero(name string) bool {
	file, err := s.root.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	s.forgetOpen(name)
	var first [1]byte
	return filestat.ReadAt(file, first[:], 0) == nil && first[0] == 0
}

// hasJournal reports whether a file that was written has a log or journal beside it, from before it had a header.
func (s *survey) hasJournal(name string, found sighting) bool {
	return found.mark&markWritten != 0 && (s.kindAt(name+"-wal") == dirstore.KindPlain || s.kindAt(name+"-journal") == dirstore.KindPlain)
}

// readDatabase adds a database to the cut. It returns false if the file has to be read as a plain one.
func (s *survey) readDatabase(name string, found sighting) (isDatabase bool, err error) {
	db := s.databaseAt(name)
	before := s.entryAt(name)
	earlier := s.next[name]
	now := filestat.DatabaseStamp(s.root, name)
	if db.file == nil {
		mayRecover := s.Program == nil && now.LogSize > 0 // a commit that a killed process has left
		if db.activity.IsUnchanged() && now.OfDatabase() == db.known.Stamp && found.mark&markChanged == 0 && earlier == nil && !mayRecover {
			return true, nil
		}
		if err := s.openDatabase(db, found.info); err != nil {
			return true, err
		}
	}
	attributes, err := s.attributesAt(name, found, before)
	if err != nil {
		return true, err
	}
	changes, err := db.file.Changes(s.host.changesWait())
	if err != nil {
		return s.onUnreadable(db, found, err)
	}
	isSame := earlier != nil && earlier.database.is(db, changes)
	v := earlier
	if !isSame {
		if v, err = s.newDatabaseVersion(db, found.info, changes); err != nil {
			return s.onUnreadable(db, found, err)
		}
	}
	v.Mode = found.info.Mode().Perm()
	v.Attributes = attributes
	if found.mark&markAttributes != 0 {
		v.Modified = found.info.ModTime().UnixNano()
	}
	v.stamp = now
	v.database = databaseVersion{db, changes}
	v.accept = nil
	if changes != nil {
		v.accept = func() { db.file.Accept(changes) }
	}
	if !isSame && earlier != nil && name != s.anchor {
		s.anchor = name // it is the busy one
	}
	delete(s.attempts, name)
	s.readLast = name
	s.set(v, before, found.mark)
	return true, nil
}

func (s *survey) newDatabaseVersion(db *database, info fs.FileInfo, changes *dbfile.Changes) (*version, error) {
	v, base := s.claim(db.name, info)
	v.Kind = dirstore.KindDatabase
	v.Size = base.Size
	if isOwn := base.Path == db.name && base.Kind == dirstore.KindDatabase; !isOwn && (changes == nil || !changes.AreWhole()) {
		db.file.Forget()
		return nil, dbformat.ErrChanged
	}
	if changes == nil {
		s.commit.Unset(v.ID) // an earlier pass may have found changes that a later transaction has reversed
	} else {
		v.Size = dbformat.SizeOf(changes)
		if err := s.checkSize(db.name, v.Size); err != nil {
			return nil, err
		}
		if err := s.judgeSuspects(v, base, changes); err != nil {
			return nil, err
		}
		if err := errors.Join(s.setContent(v, base, changes), changes.Check()); err != nil {
			return nil, err
		}
	}
	if v.Tag != base.Tag || base.Path != db.name {
		delete(s.hashes, v.ID)
	} else if mayLackTime(base, v.Entry) {
		v.Modified = base.Modified // a checkpoint is no change
	}
	return v, nil
}

// onUnreadable decides what becomes of a database that cannot be read now. Its results are those of readDatabase.
func (s *survey) onUnreadable(db *database, found sighting, err error) (isDatabase bool, _ error) {
	if earlier := s.next[db.name]; earlier != nil {
		earlier.database = databaseVersion{}
	}
	isDamaged := errors.Is(err, dbformat.ErrDamaged)
	switch {
	case s.failed != nil || s.damage != nil:
		return true, err
	case errors.Is(err, dbfile.ErrRestless) || errors.Is(err, dbformat.ErrChanged): // the cut pauses the program in the end
		s.addMark(db.name, found.mark&^(markNamed|markLost)|markPolled)
		s.isChanged = true
		return true, nil
	case errors.Is(err, dbdisk.ErrBusy), isDamaged && s.mayBeHalfway(db, found):
		s.wait(db.name, found.mark&^(markNamed|markLost))
		return true, nil
	case isDamaged, errors.Is(err, dbformat.ErrUnsupported):
		return false, s.judgeUnsound(db, found, err)
	}
	return true, err
}

// mayBeHalfway reports whether the program may be in the middle of copying a database, or of moving or deleting its files one by one.
// That the database is unsound proves nothing then.
func (s *survey) mayBeHalfway(db *database, found sighting) bool {
	if s.Program == nil {
		return false
	}
	isRecent := func(info fs.FileInfo) bool {
		return time.Since(time.Unix(0, filestat.StampOf(info).Changed)).Abs() < patience
	}
	dir, err := db.dir.Lstat(".")
	areNamesChanging := err == nil && isRecent(dir) && time.Since(s.began) < patience
	return isRecent(found.info) || areNamesChanging || s.isMarked(db.name, markNamed)
}

// changesWait returns how long a cut waits for a database that keeps changing. A service cannot be paused, and has a busy timeout: after a
// while it has to wait for a lock.
func (h *Host) changesWait() time.Duration {
	if h.Local.IsShared() {
		return patience / 2
	}
	return 0
}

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
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// isDatabase reports whether a file is to be read as a database. If it has become one, it is followed from now on.
func (c *cut) isDatabase(name string, found sighting) (bool, error) {
	db := c.events.databaseAt(name)
	inode := filestat.StampOf(found.info).Inode
	if found.mark&markNamed != 0 {
		c.baseline.notes.change(name, func(n *fileNote) { n.isOpaque = false })
	}
	if db != nil && found.mark&(markNamed|markLost) == 0 && c.findings.stampAt(name).Inode == inode && db.inode == inode && found.info.Size() > 0 {
		return true, nil
	}
	kinds := []dirstore.Kind{c.findings.kindAt(name), c.baseline.index.Entries[name].Kind, c.baseline.index.Entries[c.survey.former[inode]].Kind}
	wasOne := db != nil || slices.Contains(kinds, dirstore.KindDatabase)
	w := c.baseline.writers[name]
	isKeptOpen := w != nil && w.IsLasting && w.habit == overwrites && !w.isExamined && found.info.Size() >= dbformat.HeaderSize
	hasSigns := wasOne || found.mark&markJournaled != 0 || c.hasJournal(name, found)
	mayBeOne := hasSigns || isKeptOpen
	if c.baseline.notes[name].isOpaque || !mayBeOne || c.host.isCopy(name) {
		return false, nil
	}
	file, _, err := c.tree.open(name, found.info)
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
	if !wasOne && c.isUploadedWithOthers(name, file) {
		return false, nil
	}
	c.dropDatabase(name)
	c.addDatabase(name, filestat.DatabaseStamp(c.tree.root, name), false)
	c.events.markBesides(name)
	delete(c.baseline.writers, name)
	return true, nil
}

// isUploadedWithOthers reports whether a file has a log or journal beside it, although SQLite is not using it. A client may have uploaded
// them, so they all keep their bytes. SQLite has a lock for as long as it has a log open, and keeps a journal that is not in use empty,
// or with zeros at its start.
func (c *cut) isUploadedWithOthers(name string, file *os.File) bool {
	if filestat.IsLocked(file) {
		return false
	}
	for _, suffix := range dbpath.Suffixes {
		if info, err := c.tree.root.Lstat(name + suffix); suffix == "" || err != nil || !info.Mode().IsRegular() {
			continue
		}
		if isOpen, _ := filestat.HasWriter(file); suffix != "-journal" || !isOpen || !c.tree.beginsWithZero(name+suffix) {
			return true
		}
	}
	return false
}

// hasJournal reports whether a file that was written has a log or journal beside it, from before it had a header.
func (c *cut) hasJournal(name string, found sighting) bool {
	if found.mark&markWritten == 0 {
		return false
	}
	return c.findings.kindAt(name+"-wal") == dirstore.KindPlain || c.findings.kindAt(name+"-journal") == dirstore.KindPlain
}

// readDatabase adds a database to the cut. It returns false if the file has to be read as a plain one.
func (c *cut) readDatabase(name string, found sighting) (isDatabase bool, err error) {
	db := c.events.databaseAt(name)
	before := c.findings.entryAt(name)
	earlier := c.findings.next[name]
	now := filestat.DatabaseStamp(c.tree.root, name)
	if db.file == nil {
		mayRecover := c.how.Program == nil && now.LogSize > 0 // a commit that a killed process has left
		if db.activity.IsUnchanged() && now.OfDatabase() == db.known.Stamp && found.mark&markChanged == 0 && earlier == nil && !mayRecover {
			return true, nil
		}
		if err := c.openDatabase(db, found.info); err != nil {
			return true, err
		}
	}
	attributes, err := c.findings.attributesAt(name, found, before)
	if err != nil {
		return true, err
	}
	changes, err := db.file.Changes(c.host.changesWait())
	if err != nil {
		return c.onUnreadable(db, found, err)
	}
	isSame := earlier != nil && earlier.database.is(db, changes)
	v := earlier
	if !isSame {
		if v, err = c.newDatabaseVersion(db, found.info, changes); err != nil {
			return c.onUnreadable(db, found, err)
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
	if !isSame && earlier != nil && name != c.anchor {
		c.anchor = name // it is the busy one
	}
	delete(c.progress.attempts, name)
	c.readLast = name
	c.set(v, before, found.mark)
	return true, nil
}

func (c *cut) newDatabaseVersion(db *database, info fs.FileInfo, changes *dbfile.Changes) (*version, error) {
	v, base := c.claim(db.name, info)
	v.Kind = dirstore.KindDatabase
	v.Size = base.Size
	if isOwn := base.Path == db.name && base.Kind == dirstore.KindDatabase; !isOwn && (changes == nil || !changes.AreWhole()) {
		db.file.Forget()
		return nil, dbformat.ErrChanged
	}
	if changes == nil {
		c.findings.commit.Unset(v.ID) // an earlier pass may have found changes that a later transaction has reversed
	} else {
		v.Size = dbformat.SizeOf(changes)
		if err := c.checkSize(db.name, v.Size); err != nil {
			return nil, err
		}
		if err := c.judgeSuspects(v, base, changes); err != nil {
			return nil, err
		}
		if err := errors.Join(c.findings.setContent(v, base, changes), changes.Check()); err != nil {
			return nil, err
		}
	}
	if v.Tag != base.Tag || base.Path != db.name {
		delete(c.baseline.hashes, v.ID)
	} else if mayLackTime(base, v.Entry) {
		v.Modified = base.Modified // a checkpoint is no change
	}
	return v, nil
}

// onUnreadable decides what becomes of a database that cannot be read now. Its results are those of readDatabase.
func (c *cut) onUnreadable(db *database, found sighting, err error) (isDatabase bool, _ error) {
	if earlier := c.findings.next[db.name]; earlier != nil {
		earlier.database = databaseVersion{}
	}
	isDamaged := errors.Is(err, dbformat.ErrDamaged)
	switch {
	case c.budget.failed != nil || c.damage != nil:
		return true, err
	case errors.Is(err, dbfile.ErrRestless) || errors.Is(err, dbformat.ErrChanged): // the cut pauses the program in the end
		c.events.addMark(db.name, found.mark&^(markNamed|markLost)|markPolled)
		c.progress.isChanged = true
		return true, nil
	case errors.Is(err, dbdisk.ErrBusy), isDamaged && c.mayBeHalfway(db, found):
		c.wait(db.name, found.mark&^(markNamed|markLost))
		return true, nil
	case isDamaged, errors.Is(err, dbformat.ErrUnsupported):
		return false, c.judgeUnsound(db, found, err)
	}
	return true, err
}

// mayBeHalfway reports whether the program may be in the middle of copying a database, or of moving or deleting its files one by one.
// That the database is unsound proves nothing then.
func (c *cut) mayBeHalfway(db *database, found sighting) bool {
	if c.how.Program == nil {
		return false
	}
	isRecent := func(info fs.FileInfo) bool {
		return time.Since(time.Unix(0, filestat.StampOf(info).Changed)).Abs() < patience
	}
	dir, err := db.dir.Lstat(".")
	areNamesChanging := err == nil && isRecent(dir) && time.Since(c.budget.began) < patience
	return isRecent(found.info) || areNamesChanging || c.events.isMarked(db.name, markNamed)
}

// changesWait returns how long a cut waits for a database that keeps changing. A service cannot be paused, and has a busy timeout: after a
// while it has to wait for a lock.
func (h *Host) changesWait() time.Duration {
	if h.Local.IsShared() {
		return patience / 2
	}
	return 0
}

// awaitsClose reports whether a pass has to look again at a database that has gone. A program may delete one just before it closes it.
// But a close proves nothing once a request has entered: that may have failed on the missing file.
func (c *cut) awaitsClose(name string) bool {
	db := c.events.databaseAt(name)
	if db == nil || db.file == nil || c.host.Local.IsShared() || c.survey.inodes[db.inode] > 0 { // or it was renamed
		return false
	}
	if c.events.hasRequests() || time.Since(c.budget.began) > patience {
		return false
	}
	c.findings.inUse[name] = db.file.IsOpenElsewhere()
	return verdict.Decide(c.deletionFacts(c.baseline.index.Entries[name].Entry, c.findings.inUse[name])) == verdict.StoreWins
}

// loseDatabase is dropDatabase for a path that has no database any more.
func (c *cut) loseDatabase(name string) {
	if db := c.events.databaseAt(name); db != nil && db.file != nil && db.file.IsOpenElsewhere() {
		c.findings.inUse[name] = true
	}
	c.dropDatabase(name)
}

package keydir

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// openDatabasesMax is how many databases of a key stay open after a cut. Each takes four descriptors.
const openDatabasesMax = 8

// database is a file that SQLite writes. A header does not make one: a file counts from when SQLite has kept a log or journal beside it,
// or the program keeps it open and overwrites it, as SQLite does without a journal.
type database struct {
	name     string
	inode    uint64
	activity *dbfile.Activity
	known    dbfile.Mark // of the stored state, while the file is closed; zero: every page has to be compared

	dir  *safedir.Dir // in which the file is opened, so that no link is followed to it
	file *dbfile.File // nil: it is closed. It is set with the Directory's lock
}

// databaseVersion is what a cut has read of a database.
type databaseVersion struct {
	of      *database
	changes *dbfile.Changes // nil: there are none
}

func (db *database) isWriting() bool { return db.file.IsWriting() }

// splitBeside returns the database beside which SQLite would keep a file, and the file's suffix. If there can be none, as for a file
// that is named "-wal", it returns the path itself.
func splitBeside(name string) (base, suffix string) {
	base, suffix = dbfile.Split(name)
	if _, last := path.Split(base); last == "" || last == "." || last == ".." {
		return name, ""
	}
	return base, suffix
}

// databaseStamp returns the stamp of a database with its log. It has no time of the last change, unlike that of a plain file.
func databaseStamp(root *safedir.Dir, name string) (s stamp) {
	info, err := root.Lstat(name)
	if err != nil {
		return stamp{} // it fits no file
	}
	s = stampOf(info)
	s.changed = 0
	if log, err := root.Lstat(name + "-wal"); err == nil && log.Size() > 0 {
		s.logSize, s.logWrittenLast = log.Size(), stampOf(log).written
	}
	return s
}

func stampOfDatabase(s dbfile.Stamp) stamp {
	return stamp{inode: s.Inode, size: s.Size, written: s.Written, logSize: s.LogSize, logWrittenLast: s.LogWritten}
}

func (s stamp) ofDatabase() dbfile.Stamp {
	return dbfile.Stamp{Inode: s.inode, Size: s.size, Written: s.written, LogSize: s.logSize, LogWritten: s.logWrittenLast}
}

// addDatabase begins to follow a database. isStored says that the store has what it holds with this stamp.
func (d *Directory) addDatabase(name string, now stamp, isStored bool) *database {
	db := &database{name: name, inode: now.inode, activity: dbfile.NewActivity(now.ofDatabase(), d.host.watches.Drain)}
	db.activity.Alias = dbfile.Alias{Dir: d.path, Path: d.host.config.Alias}
	if isStored {
		db.known.Stamp = now.ofDatabase()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.databases[name] = db
	return db
}

// dropDatabase ends that, if the path is one. The files beside it are plain files from then on.
func (d *Directory) dropDatabase(name string) {
	if db := d.databaseAt(name); db != nil {
		d.closeDatabase(db)
		d.mu.Lock()
		delete(d.databases, name)
		d.mu.Unlock()
		d.markBesides(name)
	}
}

// loseDatabase is dropDatabase for a path that has no database any more.
func (c *cut) loseDatabase(name string) {
	if db := c.databaseAt(name); db != nil && db.file != nil && db.file.IsOpenElsewhere() {
		c.inUse[name] = true
	}
	c.dropDatabase(name)
}

func (d *Directory) markBesides(name string) {
	for _, suffix := range dbfile.Suffixes {
		if suffix != "" {
			d.addMark(name+suffix, markPolled)
		}
	}
}

func (d *Directory) databaseAt(name string) *database {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.databases[name]
}

func (d *Directory) allDatabases() []*database {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Values(d.databases))
}

func (d *Directory) openDatabases() []*database {
	return slices.DeleteFunc(d.allDatabases(), func(db *database) bool { return db.file == nil })
}

func (d *Directory) openDatabase(db *database, seen fs.FileInfo) (err error) {
	if db.dir, err = d.root.Sub(path.Dir(db.name)); err != nil {
		return err
	}
	file, err := dbfile.OpenExactly(db.pathInDir(), db.activity, db.known)
	if err == nil && file.Info().Inode != stampOf(seen).inode {
		err = errors.Join(fs.ErrNotExist, file.Close())
	}
	if err != nil {
		db.dir.Close()
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	db.file = file
	return nil
}

func (db *database) pathInDir() string { return db.dir.Path(path.Base(db.name)) }

func (d *Directory) closeDatabase(db *database) {
	d.mu.Lock()
	file := db.file
	db.file = nil
	d.mu.Unlock()
	if file != nil {
		db.known = file.Mark()
		_ = file.Close() // nothing was written
		db.dir.Close()
	}
}

// closeSomeDatabases closes those that the cut has not changed, while too many are open.
func (c *cut) closeSomeDatabases() {
	open := c.openDatabases()
	for i, count := 0, len(open); i < len(open) && count > openDatabasesMax; i++ {
		if db := open[i]; !db.isWriting() && (len(open) > 2*openDatabasesMax || c.next[db.name] == nil || c.next[db.name].database.changes == nil) {
			c.closeDatabase(db)
			count--
		}
	}
}

// isDatabase reports whether a file is to be read as a database. If it has become one, it is followed from now on.
func (s *survey) isDatabase(name string, found sighting) (bool, error) {
	db, inode := s.databaseAt(name), stampOf(found.info).inode
	if found.mark&markNamed != 0 {
		s.notes.change(name, func(n *fileNote) { n.isOpaque = false })
	}
	if db != nil && found.mark&(markNamed|markLost) == 0 && s.stampAt(name).inode == inode && db.inode == inode && found.info.Size() > 0 {
		return true, nil
	}
	wasOne := db != nil || s.kindAt(name) == kindDatabase || s.index.entries[name].kind == kindDatabase || s.index.entries[s.former[inode]].kind == kindDatabase
	w := s.writers[name]
	isKeptOpen := w != nil && w.isLasting && w.habit == overwrites && !w.isExamined && found.info.Size() >= dbfile.HeaderSize
	hasSigns := wasOne || found.mark&markJournaled != 0 || s.hasJournal(name, found)
	if s.notes[name].isOpaque || !hasSigns && !isKeptOpen {
		return false, nil
	}
	file, _, err := s.open(name, found.info)
	if err != nil {
		return false, err
	}
	defer file.Close()
	if !hasSigns { // with locking_mode=EXCLUSIVE and no journal, nothing would show the end of a transaction
		if w.isExamined = !isLocked(file); !w.isExamined {
			return false, nil
		}
	}
	stopReadahead(file) // see holes
	header := make([]byte, dbfile.HeaderSize)
	if err := readAt(file, header, 0); err != nil {
		return false, err
	}
	if _, err := dbfile.PageSizeOf(header); err != nil {
		return false, nil
	}
	if !wasOne && s.isUploadedWithOthers(name, file) {
		return false, nil
	}
	s.dropDatabase(name)
	s.addDatabase(name, databaseStamp(s.root, name), false)
	s.markBesides(name)
	delete(s.writers, name)
	return true, nil
}

// isUploadedWithOthers reports whether a file has a log or journal beside it, although SQLite is not using it. A client may have uploaded
// them, so they all keep their bytes. SQLite has a lock for as long as it has a log open, and keeps a journal that is not in use empty,
// or with zeros at its start.
func (s *survey) isUploadedWithOthers(name string, file *os.File) bool {
	if isLocked(file) {
		return false
	}
	for _, suffix := range dbfile.Suffixes {
		if info, err := s.root.Lstat(name + suffix); suffix == "" || err != nil || !info.Mode().IsRegular() {
			continue
		}
		if isOpen, _ := hasWriter(file); suffix != "-journal" || !isOpen || !s.beginsWithZero(name+suffix) {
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
	return readAt(file, first[:], 0) == nil && first[0] == 0
}

// hasJournal reports whether a file that was written has a log or journal beside it, from before it had a header.
func (s *survey) hasJournal(name string, found sighting) bool {
	return found.mark&markWritten != 0 && (s.kindAt(name+"-wal") == kindPlain || s.kindAt(name+"-journal") == kindPlain)
}

// readDatabase adds a database to the cut. It returns false if the file has to be read as a plain one.
func (s *survey) readDatabase(name string, found sighting) (isDatabase bool, err error) {
	db, before, earlier := s.databaseAt(name), s.entryAt(name), s.next[name]
	now := databaseStamp(s.root, name)
	if db.file == nil {
		mayRecover := s.Program == nil && now.logSize > 0 // a commit that a killed process has left
		if db.activity.IsUnchanged() && now.ofDatabase() == db.known.Stamp && found.mark&markChanged == 0 && earlier == nil && !mayRecover {
			return true, nil
		}
		if err := s.openDatabase(db, found.info); err != nil {
			return true, err
		}
	}
	changes, err := db.file.Changes(s.host.changesWait())
	if err != nil {
		return s.onUnreadable(db, found, err)
	}
	isSame := earlier != nil && earlier.database.of == db && (changes == earlier.database.changes || changes != nil && changes.Equal(earlier.database.changes))
	v := earlier
	if !isSame {
		if v, err = s.newDatabaseVersion(db, found.info, changes); err != nil {
			return s.onUnreadable(db, found, err)
		}
	}
	if v.mode = found.info.Mode().Perm(); found.mark&markAttributes != 0 {
		v.modified = found.info.ModTime().UnixNano()
	}
	if v.stamp, v.database, v.accept = now, (databaseVersion{db, changes}), nil; changes != nil {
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
	v.kind, v.size = kindDatabase, base.size
	if isOwn := base.path == db.name && base.kind == kindDatabase; !isOwn && (changes == nil || !changes.AreWhole()) {
		db.file.Forget()
		return nil, dbfile.ErrChanged
	}
	if changes == nil {
		s.commit.Unset(v.id) // an earlier pass may have found changes that a later transaction has reversed
	} else {
		v.size = dbfile.SizeOf(changes)
		if err := s.checkSize(db.name, v.size); err != nil {
			return nil, err
		}
		if err := s.judgeSuspects(v, base, changes); err != nil {
			return nil, err
		}
		if err := errors.Join(s.setContent(v, base, changes), changes.Check()); err != nil {
			return nil, err
		}
	}
	if v.tag == base.tag && base.path == db.name {
		v.modified = base.modified // a checkpoint is no change
	} else {
		delete(s.hashes, v.id)
	}
	return v, nil
}

// onUnreadable decides what becomes of a database that cannot be read now. Its results are those of readDatabase.
func (s *survey) onUnreadable(db *database, found sighting, err error) (isDatabase bool, _ error) {
	if earlier := s.next[db.name]; earlier != nil {
		earlier.database = databaseVersion{}
	}
	isRecent := s.Program != nil && time.Since(time.Unix(0, stampOf(found.info).changed)).Abs() < patience
	isDamaged := errors.Is(err, dbfile.ErrDamaged)
	switch {
	case s.failed != nil || s.damage != nil:
		return true, err
	case errors.Is(err, dbfile.ErrRestless) || errors.Is(err, dbfile.ErrChanged): // the cut pauses the program in the end
		s.addMark(db.name, found.mark&^(markNamed|markLost)|markPolled)
		s.isChanged = true
		return true, nil
	case errors.Is(err, dbfile.ErrBusy), isDamaged && isRecent: // it may be in the middle of a copy
		s.wait(db.name, found.mark&^(markNamed|markLost))
		return true, nil
	case isDamaged, errors.Is(err, dbfile.ErrUnsupported):
		return false, s.judgeUnsound(db, found, err)
	}
	return true, err
}

// changesWait returns how long a cut waits for a database that keeps changing. A service cannot be paused, and has a busy timeout: after a
// while it has to wait for a lock.
func (h *Host) changesWait() time.Duration {
	if h.isShared() {
		return patience / 2
	}
	return 0
}

// isAlone reports whether a database is one file.
func isAlone(root *safedir.Dir, name string) bool {
	return !slices.ContainsFunc(dbfile.Suffixes[:], func(suffix string) bool {
		if suffix == "" {
			return false
		}
		_, err := root.Lstat(name + suffix)
		return err == nil
	})
}

// linksOf returns the group of hard links that a file joins, or 0. A database joins none: the store has it as its log or journal completes
// it, and its other names lack these.
func linksOf(e entry) uint64 {
	if e.kind == kindDatabase {
		return 0
	}
	return e.links
}

// tidyDatabase leaves a database that no process has open as one file, and reports whether that has worked. That would also change
// what its other names have, so one with hard links stays as it is.
func (p *placement) tidyDatabase(name string, info fs.FileInfo) bool {
	return isAlone(p.root, name) || namesOf(info) == 1 && p.withDatabase(name, (*dbfile.File).Tidy) == nil && isAlone(p.root, name)
}

func (p *placement) withDatabase(name string, use func(*dbfile.File) error) error {
	dir, err := p.root.Sub(path.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	activity := dbfile.NewActivity(databaseStamp(p.root, name).ofDatabase(), func() {})
	activity.Alias = dbfile.Alias{Dir: p.data, Path: p.host.config.Alias}
	file, err := dbfile.OpenExactly(dir.Path(path.Base(name)), activity, dbfile.Mark{})
	if err != nil {
		return err
	}
	return errors.Join(use(file), file.Close())
}

// compareDatabase reports whether SQLite finds the content of an entry in a database that no process has open. If it does not, isWrite
// says that the database is sound, and differs in more than one bit.
func (p *placement) compareDatabase(wanted entry) (isEqual, isWrite bool) {
	content, err := p.stored.files.File(wanted.id)
	if err != nil {
		return false, false
	}
	defer content.Close()
	err = p.withDatabase(wanted.path, func(file *dbfile.File) error {
		changes, err := file.Changes(0)
		if err == nil && changes != nil {
			isEqual, err = changes.AreIn(content)
			isWrite = err == nil && !isEqual && !audit.IsOneBitApart(changes, content)
		}
		return err
	})
	return isEqual && err == nil, isWrite
}

package keydir

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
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
	file *dbfile.File // nil: it is closed. It is set with the lock of the events
}

// databaseVersion is what a cut has read of a database.
type databaseVersion struct {
	of      *database
	changes *dbfile.Changes // nil: there are none
}

// is reports whether a pass has read the same again.
func (v databaseVersion) is(of *database, changes *dbfile.Changes) bool {
	if changes == nil || changes == v.changes {
		return v.of == of && changes == v.changes
	}
	return v.of == of && changes.Equal(v.changes)
}

func (db *database) isWriting() bool { return db.file.IsWriting() }

// addDatabase begins to follow a database. isStored says that the store has what it holds with this stamp.
func (d *Directory) addDatabase(name string, now filestat.Stamp, isStored bool) *database {
	db := &database{name: name, inode: now.Inode, activity: dbfile.NewActivity(now.OfDatabase(), d.host.watches.Drain)}
	db.activity.Alias = dbfile.Alias{Dir: d.tree.path, Path: d.host.Local.Config.Alias}
	db.activity.FollowsJournals = !d.host.Local.IsShared()
	if isStored {
		db.known.Stamp = now.OfDatabase()
	}
	d.events.mu.Lock()
	defer d.events.mu.Unlock()
	d.events.databases[name] = db
	return db
}

// dropDatabase ends that, if the path is one. The files beside it are plain files from then on.
func (d *Directory) dropDatabase(name string) {
	if db := d.events.databaseAt(name); db != nil {
		d.closeDatabase(db)
		d.events.mu.Lock()
		delete(d.events.databases, name)
		delete(d.events.unlinked, name)
		d.events.mu.Unlock()
		d.removeAwaitedJournal(db)
		d.events.markBesides(name)
	}
}

// awaitJournals prepares the databases for commits, see dbfile.File.AwaitJournal. The program can see these journals. So they come when a
// request enters or a job is at work, and not just after a response, when the program may be cleaning up.
func (e *events) awaitJournals() {
	var files []*dbfile.File
	e.mu.Lock()
	for _, db := range e.databases {
		if db.file != nil {
			files = append(files, db.file)
		}
	}
	e.mu.Unlock()
	for _, file := range files {
		file.AwaitJournal()
	}
}

// removeAwaitedJournal removes the empty journal of a database that has gone. It would become a file of the key.
func (d *Directory) removeAwaitedJournal(db *database) {
	if !db.activity.HasAwaitedJournal() {
		return
	}
	_, err := d.tree.root.Lstat(db.name)
	if errors.Is(err, fs.ErrNotExist) {
		_ = d.tree.root.Remove(db.name + "-journal") // it may have gone with its directory
	}
}

func (e *events) databaseAt(name string) *database {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.databases[name]
}

func (e *events) allDatabases() []*database {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Values(e.databases))
}

func (e *events) openedDatabases() []*database {
	return slices.DeleteFunc(e.allDatabases(), func(db *database) bool { return db.file == nil })
}

func (d *Directory) openDatabase(db *database, seen fs.FileInfo) (err error) {
	if db.dir, err = d.tree.root.Sub(path.Dir(db.name)); err != nil {
		return err
	}
	file, err := dbfile.OpenExactly(db.pathInDir(), db.activity, db.known)
	if err == nil && file.Info().Inode != filestat.StampOf(seen).Inode {
		err = errors.Join(fs.ErrNotExist, file.Close())
	}
	if err != nil {
		db.dir.Close()
		return err
	}
	d.events.mu.Lock()
	defer d.events.mu.Unlock()
	db.file = file
	return nil
}

func (db *database) pathInDir() string { return db.dir.Path(path.Base(db.name)) }

func (d *Directory) closeDatabase(db *database) {
	d.events.mu.Lock()
	file := db.file
	db.file = nil
	d.events.mu.Unlock()
	if file != nil {
		db.known = file.Mark()
		_ = file.Close() // nothing was written
		db.dir.Close()
	}
}

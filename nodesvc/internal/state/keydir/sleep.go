package keydir

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// forkWait is how long a database may seem open after its program has ended: a child of this process has our descriptors until its exec.
// If the log stayed, the next placement would miss its commits without checksums, and set the database aside.
const forkWait = 250 * time.Millisecond

// Tidy leaves each database as one file, unless it has hard links or a process has it open; then its stamp is not exact. The last cut has
// replicated the directory.
func (d *Directory) Tidy() {
	began := time.Now()
	for _, db := range d.events.allDatabases() {
		known := d.baseline.stamps.Files[db.name]
		info, err := d.tree.root.Lstat(db.name)
		if err != nil || filestat.IsAlone(d.tree.root, db.name) || filestat.NamesOf(info) > 1 {
			continue
		}
		if db.file == nil && d.openDatabase(db, info) != nil {
			continue
		}
		hasLog := func() bool { return filestat.DatabaseStamp(d.tree.root, db.name).LogSize > 0 }
		for db.file.Tidy() == nil && !d.host.Local.IsShared() && hasLog() && time.Since(began) < forkWait {
			time.Sleep(forkWait / 100)
		}
		d.closeDatabase(db)
		if db.activity.IsUnchanged() && filestat.StampOfDatabase(db.known.Stamp) != known.Stamp {
			d.baseline.stamps.Set(db.name, filestat.Stamped{Stamp: filestat.StampOfDatabase(db.known.Stamp), Tag: known.Tag})
			d.baseline.stamps.Flush()
			d.baseline.noteWrite()
		}
	}
}

// Sleep is Close for a directory whose program has ended, and that the last cut has replicated.
func (d *Directory) Sleep() {
	d.Tidy()
	databases := d.events.allDatabases()
	marks := make(map[string]dbfile.Mark)
	d.Close()
	for name, known := range d.baseline.stamps.Files {
		known.IsExact = !d.host.Local.IsShared() || time.Since(time.Unix(0, known.Changed)).Abs() > restAfter // a write now may leave the stamp
		if d.host.Local.IsShared() && d.baseline.writers[name] != nil {                                       // it may be mapped
			known.Size = filestat.SizeUnread
		}
		d.baseline.stamps.Files[name] = known
	}
	for _, db := range databases {
		known := d.baseline.stamps.Files[db.name]
		known.IsExact = filestat.IsAlone(d.tree.root, db.name)
		if !db.activity.IsUnchanged() { // also if a transaction was open
			known.Size = filestat.SizeUnread
		} else if !known.IsExact && d.host.Local.IsShared() {
			marks[db.name] = db.known
		}
		d.baseline.stamps.Files[db.name] = known
	}
	if len(marks) > 0 {
		d.host.marks.Store(string(d.tree.key), marks)
	}
	_ = d.baseline.stamps.Save() // otherwise files are compared
}

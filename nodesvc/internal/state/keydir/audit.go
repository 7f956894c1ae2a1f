package keydir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/diraudit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// Files returns the keys of a slot that have directories on this node, for audit.Keeper.
func (h *Host) Files(slot api.Slot) (files []audit.File, err error) {
	keys, err := h.Local.Keys(slot)
	for _, key := range keys {
		file := audit.File{Name: keystate.Name{Slot: slot, Key: key}}
		if d, isOpen := h.opened.Load(string(key)); isOpen {
			file.Standing = d.(*Directory).baseline.standing()
		} else {
			file.Standing = filestat.ReadStamps(filepath.Join(h.Local.BaseOf(slot, key), filestat.StampsName), key, h.Local.Boot).Standing()
		}
		files = append(files, file)
	}
	return files, err
}

// NoteWrite has the directory audited.
func (d *Directory) NoteWrite() { d.baseline.noteWrite() }

// Audit takes a step of the directory's audit, and reports whether none is left to take now. cut replicates the directory, and isRunning
// says that a program may write it. If the error is a *audit.Difference, the store has won: the caller closes the directory, and calls
// place.Placer.Clean.
func (d *Directory) Audit(cut func() error, isRunning bool) (isDone bool, err error) {
	subject := diraudit.Subject{
		Local:     d.host.Local,
		Name:      d.tree.name(),
		Root:      d.tree.root,
		Index:     d.baseline.index,
		Stamps:    d.baseline.stamps,
		Capture:   audited{d},
		Cut:       cut,
		IsRunning: isRunning,
	}
	isDone = true
	isAudited, err := d.host.Local.Config.Audits.Step(subject.Name, func(round *audit.Round) (_ bool, err error) {
		isDone, err = subject.Step(round)
		return isDone, err
	})
	if isAudited {
		d.baseline.isUnaudited.Store(false)
	}
	return isDone, err
}

// audited is a Directory as a diraudit.Capture.
type audited struct{ dir *Directory }

func (a audited) Check() error { return a.dir.Check() }

func (a audited) Unanswered() string { return a.dir.Unanswered() }

func (a audited) FileAt(name string) diraudit.Captured {
	note := a.dir.baseline.notes[name]
	return diraudit.Captured{IsOpen: a.dir.baseline.writers[name] != nil, IsAppended: note.isAppended, RestsAt: note.restsAt}
}

func (a audited) Recall(name string) fs.FileInfo {
	if a.dir.tree.recall == nil {
		return nil
	}
	return a.dir.tree.recall(name)
}

func (a audited) IsChanged(name string) bool { return a.dir.events.isMarked(name, markChanged) }

func (a audited) IgnoreOpen(name string, file *os.File) {
	a.dir.events.forgetOpen(name)
	if isOpen, _ := filestat.HasWriter(file); isOpen {
		a.dir.events.addMark(name, markOpened)
	}
}

func (a audited) WithDatabase(name string, info fs.FileInfo, compare func(*dbfile.File) (bool, error)) (isDone bool, err error) {
	db := a.dir.events.databaseAt(name)
	if db == nil || db.inode != filestat.StampOf(info).Inode {
		return false, &audit.Difference{What: "it is another file than the replicas have"}
	}
	if db.file == nil {
		if err := a.dir.openDatabase(db, info); err != nil {
			return false, err
		}
	}
	isDone, err = compare(db.file)
	if errors.Is(err, audit.ErrLater) {
		a.dir.events.addMark(name, markPolled)
	} else if isDone && len(a.dir.events.openedDatabases()) > openDatabasesMax && !db.isWriting() {
		a.dir.closeDatabase(db)
	}
	return isDone, err
}

func (a audited) Reread(name string) {
	delete(a.dir.baseline.hashes, a.dir.baseline.index.Entries[name].ID)
	a.dir.events.swapUnanswered(".") // no request can be told of an undo
	a.dir.events.addMark(".", markNamed)
	a.dir.events.addMark(name, markLost)
}

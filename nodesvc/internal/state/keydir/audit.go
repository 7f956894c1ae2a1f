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
			file.Standing = d.(*Directory).standing()
		} else {
			file.Standing = filestat.ReadStamps(filepath.Join(h.Local.BaseOf(slot, key), filestat.StampsName), key, h.Local.Boot).Standing()
		}
		files = append(files, file)
	}
	return files, err
}

func (d *Directory) standing() audit.Standing {
	if d.isUnaudited.Load() {
		return audit.Unaudited
	}
	return audit.Audited
}

func (d *Directory) auditName() keystate.Name { return keystate.Name{Slot: d.slot, Key: d.key} }

// NoteWrite has the directory audited.
func (d *Directory) NoteWrite() {
	d.host.Local.Config.Audits.Written(d.auditName(), d.standing())
	d.isUnaudited.Store(true)
}

// Audit takes a step of the directory's audit, and reports whether none is left to take now. cut replicates the directory, and isRunning
// says that a program may write it. If the error is a *audit.Difference, the store has won: the caller closes the directory, and calls
// place.Placer.Clean.
func (d *Directory) Audit(cut func() error, isRunning bool) (isDone bool, err error) {
	subject := diraudit.Subject{
		Local:     d.host.Local,
		Name:      d.auditName(),
		Root:      d.root,
		Index:     d.index,
		Stamps:    d.stamps,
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
		d.isUnaudited.Store(false)
	}
	return isDone, err
}

// audited is a Directory as a diraudit.Capture.
type audited struct{ *Directory }

func (d audited) FileAt(name string) diraudit.Captured {
	note := d.notes[name]
	return diraudit.Captured{IsOpen: d.writers[name] != nil, IsAppended: note.isAppended, RestsAt: note.restsAt}
}

func (d audited) Recall(name string) fs.FileInfo {
	if d.recall == nil {
		return nil
	}
	return d.recall(name)
}

func (d audited) IsChanged(name string) bool { return d.isMarked(name, markChanged) }

func (d audited) IgnoreOpen(name string, file *os.File) {
	d.forgetOpen(name)
	if isOpen, _ := filestat.HasWriter(file); isOpen {
		d.addMark(name, markOpened)
	}
}

func (d audited) WithDatabase(name string, info fs.FileInfo, compare func(*dbfile.File) (bool, error)) (isDone bool, err error) {
	db := d.databaseAt(name)
	if db == nil || db.inode != filestat.StampOf(info).Inode {
		return false, &audit.Difference{What: "it is another file than the replicas have"}
	}
	if db.file == nil {
		if err := d.openDatabase(db, info); err != nil {
			return false, err
		}
	}
	isDone, err = compare(db.file)
	if errors.Is(err, audit.ErrLater) {
		d.addMark(name, markPolled)
	} else if isDone && len(d.openDatabases()) > openDatabasesMax && !db.isWriting() {
		d.closeDatabase(db)
	}
	return isDone, err
}

func (d audited) Reread(name string) {
	delete(d.hashes, d.index.Entries[name].ID)
	d.swapUnanswered(".") // no request can be told of an undo
	d.addMark(".", markNamed)
	d.addMark(name, markLost)
}

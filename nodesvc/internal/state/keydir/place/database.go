package place

import (
	"errors"
	"io/fs"
	"path"

	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// linksOf returns the group of hard links that a file joins, or 0. A database joins none: the store has it as its log or journal completes
// it, and its other names lack these.
func linksOf(e dirstore.Entry) uint64 {
	if e.Kind == dirstore.KindDatabase {
		return 0
	}
	return e.Links
}

// tidyDatabase leaves a database that no process has open as one file, and reports whether that has worked. That would also change
// what its other names have, so one with hard links stays as it is.
func (t *tree) tidyDatabase(name string, info fs.FileInfo) bool {
	if filestat.IsAlone(t.root, name) {
		return true
	}
	return filestat.NamesOf(info) == 1 && t.withDatabase(name, (*dbfile.File).Tidy) == nil && filestat.IsAlone(t.root, name)
}

func (t *tree) withDatabase(name string, use func(*dbfile.File) error) error {
	dir, err := t.root.Sub(path.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	activity := dbfile.NewActivity(filestat.DatabaseStamp(t.root, name).OfDatabase(), func() {})
	activity.Alias = dbfile.Alias{Dir: t.data, Path: t.local.Config.Alias}
	file, err := dbfile.OpenExactly(dir.Path(path.Base(name)), activity, dbfile.Mark{})
	if err != nil {
		return err
	}
	return errors.Join(use(file), file.Close())
}

// compareDatabase reports whether SQLite finds the content of an entry in a database that no process has open. If it does not, isWrite
// says that the database is sound, and differs in more than one bit.
func (v *verifier) compareDatabase(wanted dirstore.Entry) (isEqual, isWrite bool) {
	content, err := v.stored.Files.File(wanted.ID)
	if err != nil {
		return false, false
	}
	defer content.Close()
	err = v.tree.withDatabase(wanted.Path, func(file *dbfile.File) error {
		changes, err := file.Changes(0)
		if err == nil && changes != nil {
			isEqual, err = changes.AreIn(content)
			isWrite = err == nil && !isEqual && !audit.IsOneBitApart(changes, content)
		}
		return err
	})
	return isEqual && err == nil, isWrite
}

package keydir

import (
	"cmp"
	"path"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// undeletion gives deleted files their entries in the index again. No page is copied.
type undeletion struct {
	returned []DeletedFile
	blocked  []DeletedFile // their paths are taken
	replaced []entry       // files that make way, and lose their pages

	stored     *Stored
	mayReplace bool
	next       map[string]entry
}

// planUndeletion returns what happens if some of Deleted return, each with a path of its own. mayReplace lets them replace files.
func (s *Stored) planUndeletion(files []DeletedFile, mayReplace bool) *undeletion {
	u := &undeletion{stored: s, mayReplace: mayReplace, next: make(map[string]entry)}
	byPath := func(a, b DeletedFile) int { return cmp.Compare(a.path, b.path) }
	for _, f := range slices.SortedFunc(slices.Values(files), byPath) { // a directory before its files, and a database before its log
		u.add(f)
	}
	return u
}

func (u *undeletion) at(name string) entry {
	if e, isChanged := u.next[name]; isChanged {
		return e
	}
	return u.stored.index.entries[name].entry
}

func (u *undeletion) add(f DeletedFile) {
	base, suffix := splitBeside(f.path)
	switch {
	case suffix != "" && u.at(base).kind == kindDatabase: // SQLite would apply a log that is not the database's
	case f.kind == kindDirectory && u.at(f.path).kind == kindDirectory:
		u.returned = append(u.returned, f)
	case !u.isFree(f.path):
		u.blocked = append(u.blocked, f)
	default:
		u.returned = append(u.returned, f)
		u.makeWay(f)
		f.links = 0 // its other names may have changed since
		u.next[f.path] = f.entry
	}
}

func (u *undeletion) isFree(name string) bool {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if above := u.at(dir).kind; above != kindNone && above != kindDirectory {
			return false
		}
	}
	present := u.at(name).kind
	isReplaceable := u.mayReplace && present != kindDirectory
	return present == kindNone || isReplaceable
}

// makeWay makes the directories above a file, and removes the files that it replaces.
func (u *undeletion) makeWay(f DeletedFile) {
	for dir := path.Dir(f.path); dir != "." && u.at(dir).kind == kindNone; dir = path.Dir(dir) {
		u.next[dir] = entry{path: dir, kind: kindDirectory, mode: 0o755, modified: f.At.UnixNano()}
	}
	suffixes := []string{""}
	if f.kind == kindDatabase {
		suffixes = dbfile.Suffixes[:]
	}
	for _, suffix := range suffixes {
		if present := u.at(f.path + suffix); present.kind.hasContent() {
			u.replaced = append(u.replaced, present)
			u.next[present.path] = entry{path: present.path}
		}
	}
}

// apply makes the change on all replicas. The caller has kept the files that it replaces.
func (u *undeletion) apply(replicate Replicate) error {
	if len(u.returned) == 0 {
		return nil
	}
	x := u.stored.index
	d := x.newDraft(x.form, x.lastID, Origin{})
	for _, e := range u.next {
		d.set(e)
	}
	if d.hasTooMany() {
		return api.NewProblem(api.CodeTooLarge, "the key would have more than %d files", FilesMax)
	}
	if err := d.check(); err != nil {
		return err
	}
	d.deleted = x.deleted.fork()
	d.deleted.remove(u.returned)
	return u.stored.commit(d, u.replaced, replicate)
}

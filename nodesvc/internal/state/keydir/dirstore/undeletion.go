package dirstore

import (
	"cmp"
	"path"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// Undeletion gives deleted files their entries in the index again. No page is copied.
type Undeletion struct {
	Returned []DeletedFile
	Blocked  []DeletedFile // their paths are taken
	Replaced []Entry       // files that make way, and lose their pages

	stored     *Stored
	mayReplace bool
	next       map[string]Entry
}

// PlanUndeletion returns what happens if some of Returnable return, each with a path of its own. mayReplace lets them replace files,
// and lets a directory replace all that is in the present one.
func (s *Stored) PlanUndeletion(files []DeletedFile, mayReplace bool) *Undeletion {
	u := &Undeletion{stored: s, mayReplace: mayReplace, next: make(map[string]Entry)}
	if mayReplace {
		u.emptyDirectories(files)
	}
	byPath := func(a, b DeletedFile) int { return cmp.Compare(a.Path, b.Path) }
	for _, f := range slices.SortedFunc(slices.Values(files), byPath) { // a directory before its files, and a database before its log
		u.add(f)
	}
	return u
}

// IsTaken reports whether something else has the path of a deleted file by now, or is in the place of a directory above it. Another
// directory counts only if it is not empty.
func (s *Stored) IsTaken(f DeletedFile) bool {
	if f.Kind == KindDirectory && s.Index.Entries[f.Path].Kind == KindDirectory {
		return s.Index.Inside[f.Path] > 0
	}
	return !(&Undeletion{stored: s}).isFree(f.Path)
}

// emptyDirectories removes what was made below the directories among some files since their deletion. A program that has begun again
// there may prefer its new files to those that return.
func (u *Undeletion) emptyDirectories(files []DeletedFile) {
	returns := make(map[string]bool)
	for _, f := range files {
		returns[f.Path] = f.Kind == KindDirectory
	}
	for name, present := range u.stored.Index.Entries {
		above := path.Dir(name)
		for above != "." && !returns[above] {
			above = path.Dir(above)
		}
		if above == "." {
			continue
		}
		u.next[name] = Entry{Path: name}
		if present.Kind.HasContent() {
			u.Replaced = append(u.Replaced, present.Entry)
		}
	}
}

func (u *Undeletion) at(name string) Entry {
	if e, isChanged := u.next[name]; isChanged {
		return e
	}
	return u.stored.Index.Entries[name].Entry
}

func (u *Undeletion) add(f DeletedFile) {
	base, suffix := SplitBeside(f.Path)
	switch {
	case suffix != "" && u.at(base).Kind == KindDatabase: // SQLite would apply a log that is not the database's
	case f.Kind == KindDirectory && u.at(f.Path).Kind == KindDirectory:
		u.Returned = append(u.Returned, f)
	case !u.isFree(f.Path):
		u.Blocked = append(u.Blocked, f)
	default:
		u.Returned = append(u.Returned, f)
		u.makeWay(f)
		f.Links = 0 // its other names may have changed since
		u.next[f.Path] = f.Entry
		if f.displacedTo != "" {
			u.next[f.displacedTo] = Entry{Path: f.displacedTo}
		}
	}
}

func (u *Undeletion) isFree(name string) bool {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if above := u.at(dir).Kind; above != KindNone && above != KindDirectory {
			return false
		}
	}
	present := u.at(name).Kind
	isReplaceable := u.mayReplace && present != KindDirectory
	return present == KindNone || isReplaceable
}

// makeWay makes the directories above a file, and removes the files that it replaces.
func (u *Undeletion) makeWay(f DeletedFile) {
	for dir := path.Dir(f.Path); dir != "." && u.at(dir).Kind == KindNone; dir = path.Dir(dir) {
		u.next[dir] = Entry{Path: dir, Kind: KindDirectory, Mode: 0o755, Modified: f.At.UnixNano()}
	}
	suffixes := []string{""}
	if f.Kind == KindDatabase {
		suffixes = dbpath.Suffixes[:]
	}
	for _, suffix := range suffixes {
		if present := u.at(f.Path + suffix); present.Kind.HasContent() {
			u.Replaced = append(u.Replaced, present)
			u.next[present.Path] = Entry{Path: present.Path}
		}
	}
}

// Apply makes the change on all replicas. The caller has kept the files that it replaces.
func (u *Undeletion) Apply(replicate Replicate) error {
	if len(u.Returned) == 0 {
		return nil
	}
	x := u.stored.Index
	d := x.NewDraft(x.Form, x.LastID, Origin{})
	for _, e := range u.next {
		d.Set(e)
	}
	if d.HasTooMany() {
		return api.NewProblem(api.CodeTooLarge, "the key would have more than %d files", FilesMax)
	}
	if err := d.Check(); err != nil {
		return err
	}
	d.deleted = x.deleted.fork()
	d.deleted.remove(u.Returned)
	return u.stored.commit(d, u.Replaced, replicate)
}

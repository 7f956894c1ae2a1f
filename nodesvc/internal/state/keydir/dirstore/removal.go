package dirstore

import (
	"cmp"
	"path"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// Removal takes entries out of the index. It reads no file of a disk, so no link can lead it astray, and it copies no page.
type Removal struct {
	stored  *Stored
	entries []Entry // the largest first
}

// PlanRemoval returns the removal of some clean paths, or a problem. isRecursive allows directories that are not empty.
func (s *Stored) PlanRemoval(paths []string, isRecursive bool) (*Removal, error) {
	isNamed := make(map[string]bool, len(paths))
	for _, name := range paths {
		isNamed[name] = true
	}
	for _, name := range paths {
		if err := s.checkRemovable(name, isNamed, isRecursive); err != nil {
			return nil, err
		}
	}
	r := &Removal{stored: s}
	for name, e := range s.Index.Entries {
		isRemoved := isNamed[s.databaseOf(name)]
		for above := name; above != "." && !isRemoved; above = path.Dir(above) {
			isRemoved = isNamed[above]
		}
		if isRemoved {
			r.entries = append(r.entries, e.Entry)
		}
	}
	slices.SortFunc(r.entries, func(a, b Entry) int { return cmp.Or(cmp.Compare(b.Size, a.Size), cmp.Compare(a.Path, b.Path)) })
	return r, nil
}

// databaseOf returns the database to which SQLite would apply a file, or nothing.
func (s *Stored) databaseOf(name string) string {
	base, suffix := SplitBeside(name)
	kind := s.Index.Entries[name].Kind
	isFile := kind == KindNone || kind.HasContent() // the index has a database together with its log
	if suffix == "" || !isFile || s.Index.Entries[base].Kind != KindDatabase {
		return ""
	}
	return base
}

func (s *Stored) checkRemovable(name string, isNamed map[string]bool, isRecursive bool) error {
	refuse := func(reason, next string) error {
		return api.NewProblem(api.CodePrecondition, "%q %s; nothing was removed", api.Truncate(name), reason).WithNext("%s", next)
	}
	for above := path.Dir(name); above != "."; above = path.Dir(above) {
		if s.Index.Entries[above].Kind == KindLink {
			return refuse("leads through a symbolic link", "give the path that the file itself has")
		}
	}
	database := s.databaseOf(name)
	switch {
	case isNamed[database]:
		return nil
	case database != "":
		return refuse("belongs to an SQLite database, and may have its last commits",
			"remove the database, which takes this file along; or restart the key, which merges the two")
	case s.Index.Entries[name].Kind == KindNone:
		return refuse("is not among the key's replicated files", "list them: stead keys show KEY")
	case s.Index.Inside[name] > 0 && !isRecursive:
		return refuse("is a directory that is not empty", "to remove all that is in it, add --recursive")
	default:
		return nil
	}
}

// Describe returns what the removal takes.
func (r *Removal) Describe() api.FilesRemoved {
	removed := api.FilesRemoved{Key: api.EncodeKey(r.stored.key), Count: len(r.entries)}
	for i, e := range r.entries {
		removed.Bytes += e.Size
		if i < api.RemovedListedMax {
			removed.Files = append(removed.Files, api.KeyFile{Name: api.EncodeKey([]byte(e.Path)), Kind: kindNames[e.Kind], Bytes: e.Size})
		}
	}
	return removed
}

// Retain makes the change on all replicas. The files count as deleted at a time, and can return until they expire.
func (r *Removal) Retain(now time.Time, replicate Replicate) error {
	d, err := r.draft()
	if err != nil {
		return err
	}
	if err := r.stored.Retain(d, r.entries, now); err != nil {
		return err
	}
	return r.stored.commit(d, nil, replicate)
}

// Free makes the change on all replicas, and deletes the pages of the files.
func (r *Removal) Free(replicate Replicate) error {
	d, err := r.draft()
	if err != nil {
		return err
	}
	return r.stored.commit(d, r.entries, replicate)
}

func (r *Removal) draft() (*Draft, error) {
	x := r.stored.Index
	d := x.NewDraft(x.Form, x.LastID, Origin{})
	for _, e := range r.entries {
		d.Set(Entry{Path: e.Path})
	}
	return d, d.Check()
}

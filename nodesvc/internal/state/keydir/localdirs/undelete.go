package localdirs

import (
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// ReturnWindow is how long before the loss of a directory a file must have been deleted at most, to return by itself. rm -r takes the
// directory last, so cuts may have replicated what it took before.
const ReturnWindow = time.Minute

// Undelete has the deleted files with some names return to a key that sleeps. The node keeps the files that they replace.
func (s *Set) Undelete(slot api.Slot, key []byte, names []string, replicate dirstore.Replicate) error {
	stored, err := s.Stored(slot, key)
	if err != nil {
		return err
	}
	defer stored.Close()
	files, err := deletedByName(stored, names)
	if err != nil {
		return err
	}
	plan := stored.PlanUndeletion(files, true)
	if len(plan.Blocked) > 0 {
		return api.NewProblem(api.CodeConflict, "cannot put %q back: the key has a directory there, or a file above it; nothing was changed",
			api.Truncate(plan.Blocked[0].Path)).WithNext("leave that path out, or move what is in its way")
	}
	if err := s.KeepReplaced(s.DataOf(slot, key), stored.Files, plan.Replaced...); err != nil {
		return err
	}
	return plan.Apply(replicate)
}

func deletedByName(stored *dirstore.Stored, names []string) ([]dirstore.DeletedFile, error) {
	deleted, err := stored.Returnable()
	if err != nil {
		return nil, err
	}
	byName := make(map[string]dirstore.DeletedFile, len(deleted))
	for _, f := range deleted {
		byName[f.Name()] = f
	}
	byPath := make(map[string]dirstore.DeletedFile, len(names))
	for _, name := range names {
		f, exists := byName[name]
		if !exists {
			return nil, api.NewProblem(api.CodePrecondition, "the key has no deleted file %q; it may just have expired, and nothing was changed", api.Truncate(name))
		}
		if _, isTaken := byPath[f.Path]; isTaken {
			return nil, api.NewProblem(api.CodeInvalid, "several of the files have the path %q", api.Truncate(f.Path))
		}
		byPath[f.Path] = f
	}
	return slices.Collect(maps.Values(byPath)), nil
}

// UndeleteLast has the files return that were deleted just before a directory was lost, and returns their paths. No program runs.
// Of several files with one path, the newest has it, and the node keeps the oldest.
func (s *Set) UndeleteLast(slot api.Slot, key []byte, lostAt time.Time, replicate dirstore.Replicate) (paths []string, err error) {
	stored, err := s.Stored(slot, key)
	if err != nil {
		return nil, err
	}
	defer stored.Close()
	deleted, err := stored.Deleted()
	if err != nil {
		return nil, err
	}
	oldest, newest := endsSince(deleted, lostAt.Add(-ReturnWindow))
	plan := stored.PlanUndeletion(slices.Collect(maps.Values(newest)), false)
	data := s.DataOf(slot, key)
	if err := s.KeepReplaced(data, stored.Files, plan.Replaced...); err != nil {
		return nil, err
	}
	if err := plan.Apply(replicate); err != nil {
		return nil, err
	}
	left := make(map[dirstore.Entry]string)
	for _, f := range oldest {
		if f.Size > 0 {
			left[f.Entry] = "it was deleted just before its key's directory vanished, and another file has its path"
		}
	}
	for _, f := range plan.Returned {
		delete(left, f.Entry)
		paths = append(paths, f.Path)
	}
	s.Keep(data, stored.Files, left)
	return paths, nil
}

// endsSince returns, by path, the first and the last of the files that were deleted after a time.
func endsSince(deleted []dirstore.DeletedFile, since time.Time) (oldest, newest map[string]dirstore.DeletedFile) {
	oldest = make(map[string]dirstore.DeletedFile)
	newest = make(map[string]dirstore.DeletedFile)
	for _, f := range deleted {
		if f.At.Before(since) {
			continue
		}
		if _, isSeen := oldest[f.Path]; !isSeen {
			oldest[f.Path] = f
		}
		newest[f.Path] = f
	}
	return oldest, newest
}

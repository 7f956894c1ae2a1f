package keydir

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
)

// ReturnWindow is how long before the loss of a directory a file must have been deleted at most, to return by itself. rm -r takes the
// directory last, so cuts may have replicated what it took before.
const ReturnWindow = time.Minute

// Undelete has the deleted files with some names return to a key that sleeps. The node keeps the files that they replace.
func (h *Host) Undelete(slot api.Slot, key []byte, names []string, replicate Replicate) error {
	stored, err := h.Stored(slot, key)
	if err != nil {
		return err
	}
	defer stored.Close()
	files, err := deletedByName(stored, names)
	if err != nil {
		return err
	}
	plan := stored.planUndeletion(files, true)
	if len(plan.blocked) > 0 {
		return api.NewProblem(api.CodeConflict, "cannot put %q back: the key has a directory there, or a file above it; nothing was changed",
			api.Truncate(plan.blocked[0].path))
	}
	if err := h.keepReplaced(h.dataOf(slot, key), stored.files, plan.replaced...); err != nil {
		return err
	}
	return plan.apply(replicate)
}

func deletedByName(stored *Stored, names []string) ([]DeletedFile, error) {
	deleted, err := stored.Deleted()
	if err != nil {
		return nil, err
	}
	byName := make(map[string]DeletedFile, len(deleted))
	for _, f := range deleted {
		byName[f.Name()] = f
	}
	byPath := make(map[string]DeletedFile, len(names))
	for _, name := range names {
		f, exists := byName[name]
		if !exists {
			return nil, api.NewProblem(api.CodePrecondition, "the key has no deleted file %q; it may just have expired, and nothing was changed", api.Truncate(name))
		}
		if _, isTaken := byPath[f.path]; isTaken {
			return nil, api.NewProblem(api.CodeInvalid, "several of the files have the path %q", api.Truncate(f.path))
		}
		byPath[f.path] = f
	}
	return slices.Collect(maps.Values(byPath)), nil
}

// UndeleteLast has the files return that were deleted just before a directory was lost, and returns their paths. No program runs.
// Of several files with one path, the newest has it, and the node keeps the oldest.
func (h *Host) UndeleteLast(slot api.Slot, key []byte, lostAt time.Time, replicate Replicate) (paths []string, err error) {
	stored, err := h.Stored(slot, key)
	if err != nil {
		return nil, err
	}
	defer stored.Close()
	deleted, err := stored.Deleted()
	if err != nil {
		return nil, err
	}
	oldest, newest := endsSince(deleted, lostAt.Add(-ReturnWindow))
	plan := stored.planUndeletion(slices.Collect(maps.Values(newest)), false)
	data := h.dataOf(slot, key)
	if err := h.keepReplaced(data, stored.files, plan.replaced...); err != nil {
		return nil, err
	}
	if err := plan.apply(replicate); err != nil {
		return nil, err
	}
	left := make(map[entry]string)
	for _, f := range oldest {
		if f.size > 0 {
			left[f.entry] = "it was deleted just before its key's directory vanished, and another file has its path"
		}
	}
	for _, f := range plan.returned {
		delete(left, f.entry)
		paths = append(paths, f.path)
	}
	h.keep(data, stored.files, left)
	return paths, nil
}

// endsSince returns, by path, the first and the last of the files that were deleted after a time.
func endsSince(deleted []DeletedFile, since time.Time) (oldest, newest map[string]DeletedFile) {
	oldest = make(map[string]DeletedFile)
	newest = make(map[string]DeletedFile)
	for _, f := range deleted {
		if f.At.Before(since) {
			continue
		}
		if _, isSeen := oldest[f.path]; !isSeen {
			oldest[f.path] = f
		}
		newest[f.path] = f
	}
	return oldest, newest
}

// HasData reports whether a key's directory exists on this node, or may.
func (h *Host) HasData(slot api.Slot, key []byte) bool {
	_, err := safedir.Trusted.Lstat(h.dataOf(slot, key))
	return !errors.Is(err, fs.ErrNotExist)
}

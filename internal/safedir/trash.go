package safedir

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// retryInterval is the time between two attempts to empty a trash.
const retryInterval = time.Minute

// Trash takes trees at once, and removes them in the background. Each has an owner, which may be nil. A nil Trash removes them at once.
type Trash struct {
	path   string
	filled chan struct{}
}

// NewTrash returns the Trash in a directory, which need not exist. The caller calls Run.
func NewTrash(path string) *Trash { return &Trash{path, make(chan struct{}, 1)} }

func prefixOf(owner []byte) string { return fmt.Sprintf("%.16x-", sha256.Sum256(owner)) }

// Discard moves a path into the trash, if it exists. If that is not possible, as from another mount, it removes the path.
func (t *Trash) Discard(d *Dir, name string, owner []byte) error {
	err := d.Remove(name)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if !errors.Is(err, fs.ErrExist) { // it is no directory with entries
		return err
	}
	if t != nil {
		_, _ = d.Chmod(name, 0o700), os.MkdirAll(t.path, 0o700) // otherwise the next call fails
		if d.Rename(name, Trusted, filepath.Join(t.path, prefixOf(owner)+rand.Text())) == nil {
			select {
			case t.filled <- struct{}{}:
			default:
			}
			return nil
		}
	}
	return d.RemoveAll(context.Background(), name)
}

// Holds reports whether a tree of an owner still takes room.
func (t *Trash) Holds(owner []byte) bool {
	entries, _ := os.ReadDir(t.path) // Run reports the error
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), prefixOf(owner)) })
}

// Run empties the trash until ctx ends, and reports each failure.
func (t *Trash) Run(ctx context.Context, report func(error)) {
	for ctx.Err() == nil {
		var retry <-chan time.Time
		if err := t.remove(ctx, func(string) bool { return true }); err != nil && ctx.Err() == nil {
			report(err)
			retry = time.After(retryInterval)
		}
		select {
		case <-t.filled:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// Erase returns when the trees of an owner, and those without one, are durably gone.
func (t *Trash) Erase(ctx context.Context, owner []byte) error {
	if t == nil {
		return nil
	}
	err := t.remove(ctx, func(name string) bool {
		return strings.HasPrefix(name, prefixOf(owner)) || strings.HasPrefix(name, prefixOf(nil))
	})
	if dir, missing := Trusted.OpenDir(t.path); missing == nil {
		err = errors.Join(err, dir.Sync(), dir.Close())
	}
	return err
}

func (t *Trash) remove(ctx context.Context, isDue func(name string) bool) error {
	entries, err := os.ReadDir(t.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if path := filepath.Join(t.path, entry.Name()); isDue(entry.Name()) {
			if failure := Trusted.RemoveAll(ctx, path); failure != nil && err == nil {
				err = fmt.Errorf("cannot remove %s: %w", path, failure)
			}
		}
	}
	return err
}

package bucket

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// allDirs are the directories of an object in a/in, in the order in which they are synced.
const allDirs = "a/in a ."

// syncRecorder is a bucket that records which directories it syncs.
type syncRecorder struct {
	*directory
	t      *testing.T
	dirs   []string
	before func(dir string) error // of each sync
}

func newSyncRecorder(t *testing.T) *syncRecorder {
	r := &syncRecorder{directory: newDirectory(t.TempDir(), new(Counter)), t: t, before: func(string) error { return nil }}
	r.sync = func(dir string) error {
		relative, _ := filepath.Rel(r.root, dir) // both are absolute
		err := r.before(relative)
		r.dirs = append(r.dirs, relative)
		return err
	}
	return r
}

func (r *syncRecorder) wantSyncs(name, want string) {
	r.t.Helper()
	r.dirs = nil
	r.must(r.Put(r.t.Context(), name, nil))
	if got := strings.Join(r.dirs, " "); got != want {
		r.t.Errorf("%s: synced %q, want %q", name, got, want)
	}
}

func (r *syncRecorder) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func TestParentsAreSyncedOnce(t *testing.T) {
	r := newSyncRecorder(t)
	r.must(os.MkdirAll(r.path("a/in"), 0o700)) // another process may not have synced them
	r.wantSyncs("a/in/1", allDirs)
	r.wantSyncs("a/in/2", "a/in")
	r.wantSyncs("a/data/1", "a/data a .")
	r.must(r.Delete(t.Context(), "a/in/1"))
	r.wantSyncs("a/in/3", "a/in")
	r.wantSyncs("a/data/2", "a/data")
}

func TestParentsOfANewDirectoryAreSyncedAgain(t *testing.T) {
	f := func(replace func(r *syncRecorder)) {
		t.Helper()
		r := newSyncRecorder(t)
		r.wantSyncs("a/in/1", allDirs)
		replace(r)
		r.wantSyncs("a/in/2", allDirs)
		r.wantSyncs("a/in/3", "a/in")
	}
	f(func(r *syncRecorder) { r.must(r.Delete(t.Context(), "a/in/1")) })
	f(func(r *syncRecorder) { // by other processes
		r.must(Dir(r.root).Delete(t.Context(), "a/in/1"))
		r.must(os.MkdirAll(r.path("a/in"), 0o700))
	})
	f(func(r *syncRecorder) { // by a copy
		r.must(os.Rename(r.path("a"), r.path("old")))
		r.must(os.CopyFS(r.path("a"), os.DirFS(r.path("old"))))
	})
}

func TestFailedSyncIsRepeated(t *testing.T) {
	failure := errors.New("the disk has failed")
	for failing := range strings.FieldsSeq(allDirs) {
		r := newSyncRecorder(t)
		r.before = func(dir string) error { return map[string]error{failing: failure}[dir] }
		if err := r.Put(t.Context(), "a/in/1", nil); !errors.Is(err, failure) {
			t.Errorf("%s: got %v", failing, err)
		}
		r.before = func(string) error { return nil }
		r.wantSyncs("a/in/2", allDirs)
	}
}

// A second Put begins and ends while the first one is at its last sync.
func TestPutDoesNotRelyOnASyncInProgress(t *testing.T) {
	r := newSyncRecorder(t)
	r.before = func(dir string) error {
		if dir == "." {
			r.before = func(string) error { return nil }
			r.wantSyncs("a/in/2", allDirs)
		}
		return nil
	}
	r.wantSyncs("a/in/1", allDirs+" .")
}

func TestSyncedDirsAreBounded(t *testing.T) {
	r := newSyncRecorder(t)
	for i := range syncedDirsMax + 1 {
		r.must(r.Put(t.Context(), fmt.Sprintf("%d/object", i), nil))
	}
	if len(r.synced.last) > syncedDirsMax {
		t.Errorf("it remembers %d directories", len(r.synced.last))
	}
}

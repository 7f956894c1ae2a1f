//go:build linux

package keydir

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

func (p *pair) planRemoval(isRecursive bool, paths ...string) (*dirstore.Removal, error) {
	stored, err := p.here.Local.Stored(1, key)
	check(p.t, err)
	p.t.Cleanup(stored.Close)
	return stored.PlanRemoval(paths, isRecursive)
}

func TestWhatARemovalTakes(t *testing.T) {
	p := newSite(t)
	p.write("run-journal", "no database's")
	p.write("uploads.old", "")
	check(t, os.Symlink("uploads", p.at("shortcut")))
	p.wantReplicated()
	f := func(want string, isRecursive bool, paths ...string) {
		t.Helper()
		plan, err := p.planRemoval(isRecursive, paths...)
		if err != nil {
			if refusal, isWanted := strings.CutPrefix(want, "!"); !isWanted || !strings.Contains(err.Error(), refusal) {
				t.Errorf("%q: %v, want %s", paths, err, want)
			}
			return
		}
		var names []string
		for _, file := range plan.Describe().Files {
			names = append(names, strings.ReplaceAll(file.Name, "%2F", "/"))
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%q: got %s, want %s", paths, got, want)
		}
	}
	f("run", false, "run", "run")
	f("run-journal", false, "run-journal")
	f("spool", false, "spool")
	f("link", true, "link")
	f("shortcut", true, "shortcut")
	f("uploads/photo uploads uploads/empty", true, "uploads", "uploads/photo")
	f("a.db", false, "a.db", "a.db-wal", "a.db-shm")
	f("!not empty", false, "uploads")
	f("!through a symbolic link", true, "shortcut/photo")
	f("!belongs to an SQLite database", false, "a.db-wal")
	f("!not among", false, "run", "typo")
	f("!not among", false, "run/below")
}

// TestRemovedFilesReturn: they leave the disk at once, and nothing is set aside.
func TestRemovedFilesReturn(t *testing.T) {
	p := newSite(t)
	want := describe(t, p.Path())
	p.sleep()
	plan, err := p.planRemoval(true, "a.db", "link", "run", "spool", "uploads")
	check(t, err)
	check(t, plan.Retain(time.Now(), p.replicate), p.here.Placer.Clean(1, key, place.Leftovers{}))
	if left, err := os.ReadDir(p.Path()); len(left) > 0 || len(p.warnings) > 0 || err != nil {
		t.Errorf("the directory has %v; %+v, %v", left, p.warnings, err)
	}
	check(t, p.here.Local.Undelete(1, key, p.wantDeleted(sitePaths...), p.replicate))
	p.wantAwake(want)
}

// TestRemovalFreesPages, and leaves the other name of a hard link and the target of a symbolic one.
func TestRemovalFreesPages(t *testing.T) {
	p := newSite(t)
	paths := []string{"a.db", "link", "twin", "many"}
	check(t, os.Link(p.at("run"), p.at("twin")))
	for i := range 2 * api.RemovedListedMax {
		p.write(fmt.Sprint("many/", i), noise(5000))
	}
	p.wantReplicated()
	before, _ := p.bytes()
	p.sleep()
	plan, err := p.planRemoval(true, paths...)
	check(t, err)
	removed := plan.Describe()
	if removed.Count != 2*api.RemovedListedMax+len(paths) || len(removed.Files) != api.RemovedListedMax {
		t.Errorf("%d files, of which %d are listed", removed.Count, len(removed.Files))
	}
	check(t, plan.Free(p.replicate), p.here.Placer.Clean(1, key, place.Leftovers{}))
	p.wantDeleted()
	if used, free := p.bytes(); used > before-removed.Bytes || free != 0 {
		t.Errorf("the key had %d bytes, and has %d and %d free ones", before, used, free)
	}
	p.wake()
	if p.read("run") != "script" || len(p.read("uploads/photo")) != 100_000 || len(p.warnings) > 0 {
		t.Errorf("other files have changed: %+v", p.warnings)
	}
	p.write("run", "later")
	p.wantReplicated()
}

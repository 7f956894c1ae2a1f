//go:build linux

package keydir

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// rewriting is a pair whose program has begun to rewrite a file, in its directory or outside of its volumes.
type rewriting struct {
	*pair
	name string // in the key's directory
	file *os.File
}

// duringRewrites runs a test after a cut for a safe request, which has replicated another file, and has left the half one out.
func duringRewrites(t *testing.T, test func(*testing.T, rewriting)) {
	t.Parallel()
	for _, name := range []string{"list", dirstore.OutsideDir + "/list"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := &container{pair: newPair(t)}
			c.useImage("1", "tmp/")
			c.start(func() {})
			path := c.at(name)
			if dirstore.IsOutside(name) {
				path = c.upper + "/list"
			}
			check(t, os.WriteFile(path, []byte("whole"), 0o644), c.tryCut())
			file, err := os.Create(path)
			check(t, err)
			defer file.Close()
			r := rewriting{c.pair, name, file}
			r.add("half, and longer")
			c.write("session", "ann")
			r.cutForRead(c.program)
			r.want("session", "ann")
			r.want(name, "whole")
			test(t, r)
		})
	}
}

func (r rewriting) add(text string) {
	_, err := r.file.WriteString(text)
	check(r.t, err)
}

func (r rewriting) cutForRead(program Program) {
	_, err := r.Cut(Cut{Replicate: r.replicate, Program: program, LeavesHalves: true})
	check(r.t, err)
}

func (r rewriting) want(name, want string) {
	r.t.Helper()
	if got, _ := os.ReadFile(filepath.Join(r.elsewhere(), name)); string(got) != want {
		r.t.Fatalf("the replicas have %q as %s, want %q", got, name, want)
	}
}

func (r rewriting) deleted() []dirstore.DeletedFile {
	stored, err := r.there.Local.Stored(1, key)
	check(r.t, err)
	defer stored.Close()
	files, err := stored.Deleted()
	check(r.t, err)
	return files
}

func TestRewriteIsReplicatedAtItsClose(t *testing.T) {
	duringRewrites(t, func(t *testing.T, r rewriting) {
		r.add(" still")
		r.cutForRead(r.program)
		r.want(r.name, "whole")
		check(t, r.file.Close())
		r.cutForRead(r.program)
		r.want(r.name, "half, and longer still")
		if r.wantReplicated(); r.HasHalves() || len(r.deleted()) > 0 {
			t.Errorf("halves: %t, deleted: %v", r.HasHalves(), r.deleted())
		}
	})
}

// TestWholeFileReturnsAfterUnsafeRequest, also on another node, and although the first cut has failed.
func TestWholeFileReturnsAfterUnsafeRequest(t *testing.T) {
	duringRewrites(t, func(t *testing.T, r rewriting) {
		r.refusal = ErrRestless
		if err := r.tryCut(); err == nil {
			t.Fatal("the replicas have not refused")
		}
		r.refusal = nil
		r.wantReplicated()
		r.add(" still")
		r.cutForRead(r.program)
		r.want(r.name, "half, and longer still")
		deleted := r.deleted()
		if len(deleted) != 1 {
			t.Fatalf("deleted: %v", deleted)
		}
		check(t, r.there.Local.Undelete(1, key, []string{deleted[0].Name()}, r.replicate))
		r.want(r.name, "whole")
	})
}

// TestStopFinishesNoRewrite, although the program's end closes the file. The half one is set aside.
func TestStopFinishesNoRewrite(t *testing.T) {
	duringRewrites(t, func(t *testing.T, r rewriting) {
		r.NoteStop(time.Now())
		check(t, r.file.Close())
		r.cutForRead(r.program) // for a request that the stop has broken off
		r.cutForRead(nil)
		r.want(r.name, "whole")
		if !r.HasHalves() {
			t.Fatal("no file is left out")
		}
		check(t, r.CloseWithHalves(), r.here.Placer.Clean(1, key, place.Leftovers{}))
		r.wake()
		if len(r.warnings) != 1 {
			t.Fatalf("%+v", r.warnings)
		}
		if half, _ := os.ReadFile(r.warnings[0].KeptAt); string(half) != "half, and longer" {
			t.Errorf("%q is set aside", half)
		}
	})
}

// TestRewriteBeginsAtStop: a timer that keeps rewriting a file runs once more after the signal. Another file is emptied on purpose.
func TestRewriteBeginsAtStop(t *testing.T) {
	r := rewriting{pair: newPair(t)}
	r.write("list", "whole")
	r.write("journal", "entry")
	r.cut()
	began := time.Now()
	r.write("list", "whole")
	r.cutForRead(r.program)
	r.NoteStop(began)
	r.write("list", "wh")
	r.write("journal", "")
	r.cutForRead(nil)
	r.want("list", "whole")
	r.want("journal", "")
	if deleted := r.deleted(); !r.HasHalves() || len(deleted) != 1 {
		t.Errorf("halves: %t, deleted: %v", r.HasHalves(), deleted)
	}
}

// TestRewriteOfImagesFile: the image has the whole version.
func TestRewriteOfImagesFile(t *testing.T) {
	t.Parallel()
	c := &container{pair: newPair(t)}
	c.useImage("1", "list=whole")
	c.start(func() {})
	file, err := os.Create(c.upper + "/list")
	check(t, err)
	r := rewriting{c.pair, dirstore.OutsideDir + "/list", file}
	r.add("ha")
	r.cutForRead(c.program)
	r.want(r.name, "")
	check(t, file.Close())
	r.cutForRead(c.program)
	r.want(r.name, "ha")
}

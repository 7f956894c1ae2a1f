//go:build linux

package keydir

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// testHurry implements Hurry. It begins after some questions.
type testHurry struct {
	needed     []string
	calmFor    int
	hasLeftOut bool
}

func (h *testHurry) IsOn() bool {
	h.calmFor--
	return h.calmFor < 0
}

func (h *testHurry) Needs(name string) bool { return slices.Contains(h.needed, name) }
func (h *testHurry) LeaveOut()              { h.hasLeftOut = true }

func (p *pair) cutIn(hurry *testHurry) error {
	_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, KeepsAttributes: true, Hurry: hurry})
	return err
}

// wantElsewhere checks files on the second node; "" stands for a missing one.
func (p *pair) wantElsewhere(want map[string]string) {
	p.t.Helper()
	root := p.elsewhere()
	for name, content := range want {
		if got, _ := os.ReadFile(filepath.Join(root, name)); string(got) != content {
			p.t.Errorf("the replicas have %q as %s, want %q", got, name, content)
		}
	}
}

// TestHurryLeavesFilesOut: the replicas keep their stored versions, and the next cut has the files without a further event.
func TestHurryLeavesFilesOut(t *testing.T) {
	p := newPair(t)
	p.write("stored", "old")
	p.cut()
	p.write("stored", "new")
	p.write("uploads/video", "frames")
	p.write("letter", "text")
	hurry := &testHurry{needed: []string{"letter"}}
	check(t, p.cutIn(hurry))
	p.wantElsewhere(map[string]string{"stored": "old", "uploads/video": "", "letter": "text"})
	if !hurry.hasLeftOut {
		t.Error("the cut does not say that it lacks files")
	}
	p.wantReplicated()
}

// TestHurryKeepsRenamedFiles: a log is rotated. Without one of the two names, the replicas would lose stored bytes.
func TestHurryKeepsRenamedFiles(t *testing.T) {
	p := newPair(t)
	p.write("log", "first")
	p.cut()
	check(t, os.Rename(p.at("log"), p.at("log.1")))
	p.write("log", "second")
	check(t, p.cutIn(new(testHurry)))
	p.wantElsewhere(map[string]string{"log.1": "first", "log": "second"})
	p.wantReplicated()
}

// TestHurryKeepsSuccessors: a file has taken the place of one that is removed. An upload beside them is still left out.
func TestHurryKeepsSuccessors(t *testing.T) {
	p := newPair(t)
	p.write("v1", "first")
	p.cut()
	p.write("v2", "second")
	upload, err := os.Create(p.at("upload")) // before the removal, whose inode it would get
	check(t, errors.Join(err, os.Remove(p.at("v1"))))
	_, err = upload.WriteString("bytes")
	check(t, errors.Join(err, p.cutIn(new(testHurry)), upload.Close()))
	p.wantElsewhere(map[string]string{"v1": "", "v2": "second", "upload": ""})
	p.wantReplicated()
}

// TestHurryEndsCut: a cut that has begun to read an upload gives way, and forgets nothing.
func TestHurryEndsCut(t *testing.T) {
	p := newPair(t)
	p.write("upload", "bytes")
	if err := p.cutIn(&testHurry{calmFor: 1}); !errors.Is(err, ErrHurried) {
		t.Fatal(err)
	}
	p.wantReplicated()
}

//go:build linux

package keydir

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/xattr"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// annotated are the paths that newAnnotated makes.
var annotated = []string{"dir", "dir/plain", "dir/notes.db"}

// newAnnotated returns a key with a path of each kind that can have attributes.
func newAnnotated(t *testing.T, isOld bool) *pair {
	p := newPair(t)
	p.isOld = isOld
	p.write("dir/plain", "content")
	check(t, connect(t, p.at("dir/notes.db"), insertRow).Close())
	p.cut()
	return p
}

func annotate(t *testing.T, path, name, value string) {
	t.Helper()
	err := unix.Setxattr(path, name, []byte(value), 0)
	if errors.Is(err, unix.ENOTSUP) {
		t.Skip("the file system of temporary files has no extended attributes")
	}
	check(t, err)
}

func (p *pair) annotateAll(name, value string) {
	p.t.Helper()
	for _, path := range annotated {
		annotate(p.t, p.at(path), name, value)
	}
}

func wantAttributes(t *testing.T, dir, want string, names ...string) {
	t.Helper()
	root, err := safedir.Open(dir)
	check(t, err)
	defer root.Close()
	for _, name := range names {
		info, err := root.Lstat(name)
		check(t, err)
		got, err := xattr.At(root, name, info.Mode())
		if err != nil || fmt.Sprint(got.Values()) != want {
			t.Fatalf("%s has %q, want %s: %v", name, got, want, err)
		}
	}
}

func TestAttributesAreReplicated(t *testing.T) {
	p := newAnnotated(t, false)
	f := func(want string) {
		t.Helper()
		p.wantReplicated()
		wantAttributes(t, p.elsewhere(), want, annotated...)
	}
	p.annotateAll("user.type", "pdf")
	f("map[user.type:pdf]")
	p.write("dir/plain", "other")
	check(t, connect(t, p.at("dir/notes.db"), insertRow).Close())
	f("map[user.type:pdf]")
	p.annotateAll("user.a=b", "")
	for _, name := range annotated {
		check(t, unix.Removexattr(p.at(name), "user.type"))
	}
	check(t, os.Chmod(p.at("dir/plain"), 0o400))
	f("map[user.a=b:]")

	check(t, os.Rename(p.at("dir"), p.at("moved")))
	p.wantReplicated()
	wantAttributes(t, p.elsewhere(), "map[user.a=b:]", "moved", "moved/plain", "moved/notes.db")
}

func TestAttributesAreUndone(t *testing.T) {
	p := newAnnotated(t, false)
	p.annotateAll("user.state", "acknowledged")
	p.cut()
	p.annotateAll("user.state", "lost")
	p.annotateAll("user.other", "lost")
	p.Close()
	check(t, p.here.Placer.Clean(1, key, place.Leftovers{Discard: true}))
	p.wake()
	wantAttributes(t, p.Path(), "map[user.state:acknowledged]", annotated...)
}

// TestAttributesFromBeforeTheirLevel stay on their node, and are replicated once the cluster has the level.
func TestAttributesFromBeforeTheirLevel(t *testing.T) {
	p := newAnnotated(t, true)
	p.annotateAll("user.type", "pdf")
	p.cut()
	wantAttributes(t, p.elsewhere(), "map[]", annotated...)
	p.sleep()
	p.wake()
	p.isOld = false
	p.wantReplicated()
	wantAttributes(t, p.elsewhere(), "map[user.type:pdf]", annotated...)
}

func TestAttributesAreExportedAndImported(t *testing.T) {
	p, out := newAnnotated(t, false), t.TempDir()
	p.annotateAll("user.a=%3D", "\x00\n")
	p.annotateAll("user.empty", "")
	p.cut()
	stored, err := p.here.Local.Stored(1, key)
	check(t, err)
	defer stored.Close()
	var exported, again bytes.Buffer
	check(t, stored.WriteArchive(&exported), dirtar.Extract(bytes.NewReader(exported.Bytes()), out), dirtar.Write(&again, out))
	wantAttributes(t, out, "map[user.a=%3D:\x00\n user.empty:]", annotated...)
	if !bytes.Equal(exported.Bytes(), again.Bytes()) {
		t.Error("an import of the export has another archive")
	}
}

// TestLimitOfAttributes: the largest ones fit beside the longest path, also in the list of deleted files.
func TestLimitOfAttributes(t *testing.T) {
	p := newPair(t)
	name := strings.Repeat(strings.Repeat("d", 199)+"/", 5) + strings.Repeat("f", dirstore.PathMax-1000)
	value := strings.Repeat("v", xattr.SizeMax-len("user.a")-3)
	p.write(name, "content")
	annotate(t, p.at(name), "user.a", value)
	p.cut()
	wantAttributes(t, p.elsewhere(), "map[user.a:"+value+"]", name)
	annotate(t, p.at(name), "user.a", value+"v")
	if err := p.tryCut(); !errors.As(err, new(*localdirs.Refusal)) || !strings.Contains(err.Error(), "extended attributes") {
		t.Errorf("larger attributes get %v", err)
	}
	check(t, os.Remove(p.at(name)))
	p.cut()
	stored, err := p.here.Local.Stored(1, key)
	check(t, err)
	defer stored.Close()
	if deleted, err := stored.Deleted(); err != nil || len(deleted) != 1 || len(deleted[0].Attributes) != xattr.SizeMax {
		t.Errorf("%d files are deleted: %v", len(deleted), err)
	}
}

func TestAttributesOutside(t *testing.T) {
	inContainers(t, func(t *testing.T, c *container) {
		c.start(func() {})
		c.put("app/uploads/a=a")
		c.cut()
		for _, name := range []string{"app/uploads", "app/uploads/a"} {
			annotate(t, filepath.Join(c.upper, name), "user.type", "pdf")
			annotate(t, filepath.Join(c.upper, name), "user.overlay.origin", "")
		}
		c.cut()
		wantAttributes(t, filepath.Join(c.elsewhere(), dirstore.OutsideDir), "map[user.type:pdf]", "app/uploads", "app/uploads/a")
		c.start(func() { wantAttributes(t, c.upper, "map[user.type:pdf]", "app/uploads", "app/uploads/a") })
	})
}

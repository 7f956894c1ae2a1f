package safedir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/tests/wait"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func openTemporary(t *testing.T) (*Dir, string) {
	t.Helper()
	path := t.TempDir()
	d, err := Open(path)
	check(t, err)
	t.Cleanup(d.Close)
	return d, path
}

// TestNoLinkIsFollowed: each call fails for a link, or for a path through one, and the file behind it stays as it is.
func TestNoLinkIsFollowed(t *testing.T) {
	d, path := openTemporary(t)
	outside := t.TempDir()
	for _, dir := range []string{outside, path + "/inside"} {
		check(t, os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/file", []byte("text"), 0o644))
	}
	check(t, d.Symlink(outside, "out"), d.Symlink("inside", "in"), d.Symlink(outside+"/file", "inside/link"))
	before, err := os.Stat(outside + "/file")
	check(t, err)
	for _, name := range []string{"out/file", "in/file", "inside/link", "../" + filepath.Base(outside) + "/file", outside + "/file"} {
		_, openErr := d.OpenFile(name, os.O_WRONLY|os.O_TRUNC, 0)
		_, listErr := d.List(filepath.Dir(name) + "/link")
		if openErr == nil || listErr == nil || d.MkdirAll(name+"/new", 0o700) == nil {
			t.Errorf("%s is reached: %v, %v", name, openErr, listErr)
		}
		_, _, _ = d.Chmod(name, 0), d.SetModified(name, time.Unix(1, 0)), d.RemoveAll(t.Context(), name)
	}
	for _, dir := range []string{outside, path + "/inside"} {
		if now, err := os.Stat(dir + "/file"); err != nil || now.Size() != 4 || now.Mode() != before.Mode() || now.ModTime().Unix() == 1 {
			t.Errorf("the file in %s has changed: %v", dir, err)
		}
	}
}

func TestPipeIsNotOpened(t *testing.T) {
	d, path := openTemporary(t)
	check(t, unix.Mkfifo(path+"/pipe", 0o600))
	if _, err := d.Open("pipe"); !errors.Is(err, ErrIrregular) {
		t.Error(err)
	}
	if _, err := d.List("pipe"); err == nil {
		t.Error("a pipe is listed")
	}
}

// makeDeep makes a tree that is deeper than a path can be long, with directories that their owner cannot enter.
func makeDeep(t *testing.T, d *Dir, name string) {
	t.Helper()
	for level := range 200 {
		check(t, d.Mkdir(name, 0o700))
		sub, err := d.Sub(name)
		check(t, err, sub.Symlink("/", "link"))
		if level > 0 {
			check(t, d.Chmod(".", fs.FileMode(level%8<<6)))
			d.Close()
		}
		d, name = sub, strings.Repeat("d", 100)
	}
	d.Close()
}

func TestRemoveAll(t *testing.T) {
	d, _ := openTemporary(t)
	makeDeep(t, d, "tree")
	if bytes, _, hasMore := d.Usage(t.Context()); !hasMore {
		t.Errorf("a tree that cannot be walked counts as only %d bytes", bytes)
	}
	ended, cancel := context.WithCancel(t.Context())
	if cancel(); !errors.Is(d.RemoveAll(ended, "tree"), context.Canceled) {
		t.Error("the removal has not stopped")
	}
	var removers sync.WaitGroup
	for range 2 {
		removers.Go(func() {
			if err := d.RemoveAll(t.Context(), "tree"); err != nil {
				t.Error(err)
			} else if _, err := d.Lstat("tree"); err == nil {
				t.Error("the tree is left")
			}
		})
	}
	removers.Wait()
}

func TestTrash(t *testing.T) {
	d, path := openTemporary(t)
	trash := NewTrash(path + "/trash")
	count := func() int { entries, _ := os.ReadDir(path + "/trash"); return len(entries) }
	for i, owner := range [][]byte{[]byte("ann"), []byte("bob"), nil} {
		makeDeep(t, d, fmt.Sprint(i))
		check(t, trash.Discard(d, fmt.Sprint(i), owner), trash.Discard(d, fmt.Sprint(i), owner))
	}
	if check(t, trash.Erase(t.Context(), []byte("ann"))); count() != 1 {
		t.Errorf("%d trees are left, want that of bob", count())
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { trash.Run(ctx, func(err error) { t.Error(err) }) })
	wait.For(t, "the trash to be empty", func() bool { return count() == 0 })
}

func TestLeadsOutside(t *testing.T) {
	f := func(dir, target string, want bool) {
		t.Helper()
		links := map[string]string{"link": target, "sub/up": "..", "down": "a/b", "loop": "loop"}
		if got := LeadsOutside(dir, "link", func(name string) string { return links[name] }); got != want {
			t.Errorf("%q in %q: %t", target, dir, got)
		}
	}
	f("", "sub/up/file", false)
	f("", "sub/up/../bob", true)
	f("", "down/../../file", false)
	f("", "loop/../../..", false)
	f("", "../data/file", true)
	f("", "/etc", true)
	f("", strings.Repeat("a/", 2*stepsMax), true)
	f("/keys/data", "../data/file", false)
	f("/keys/data", "/keys/data/sub/up/..", true)
	f("/keys/data", "/keys/database", true)
}

package dirwatch

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// watched is a Tree, and the events that it has handled.
type watched struct {
	*Tree
	t      *testing.T
	root   string
	events []Event
}

func watch(t *testing.T, files ...string) *watched {
	w := &watched{t: t, root: filepath.Join(t.TempDir(), "data")}
	w.check(os.Mkdir(w.root, 0o700))
	for _, file := range files {
		w.write(file)
	}
	var err error
	w.Tree, err = New(Config{
		Root:    w.root,
		Handle:  func(e Event) { w.events = append(w.events, e) },
		Skips:   func(dir string) bool { return filepath.Base(dir) == "cache" },
		Follows: func(string) bool { return true },
	})
	w.check(err)
	t.Cleanup(func() { w.check(w.Close()) })
	return w
}

func (w *watched) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *watched) path(name string) string { return filepath.Join(w.root, name) }

func (w *watched) write(name string) {
	w.check(os.MkdirAll(filepath.Dir(w.path(name)), 0o700))
	w.check(os.WriteFile(w.path(name), []byte("x"), 0o600))
}

// want checks that the events since its last call include one.
func (w *watched) want(op Op, name string) {
	w.t.Helper()
	w.Verify()
	if !slices.ContainsFunc(w.events, func(e Event) bool { return e.Op == op && (name == "" || e.Path == w.path(name)) }) {
		w.t.Errorf("no event %d for %q in %v", op, name, w.events[:min(len(w.events), 20)])
	}
	w.events = nil
}

func TestDirectories(t *testing.T) {
	w := watch(t, "old/a.db")
	w.want(Found, "old/a.db")
	w.write("new/deep/b.db") // before its directories have watches
	w.want(Created, "new/deep/b.db")
	w.check(os.Rename(w.path("new"), w.path("moved")))
	w.want(DirectoryMoved, "new")
	w.write("moved/deep/b.db")
	w.want(Written, "moved/deep/b.db")
	w.write("cache/c.db")
	if w.Drain(); len(w.events) > 0 {
		t.Error("events of a directory that is left out:", w.events)
	}
}

func TestExchangedDirectories(t *testing.T) {
	w := watch(t, "old/a.db", "new/a.db")
	w.want(Found, "old/a.db")
	w.check(unix.Renameat2(unix.AT_FDCWD, w.path("new"), unix.AT_FDCWD, w.path("old"), unix.RENAME_EXCHANGE))
	w.want(Created, "old/a.db")
	for _, name := range []string{"old/a.db", "new/a.db"} {
		w.write(name)
		w.want(Written, name)
	}
}

func TestMountedDirectory(t *testing.T) {
	w := watch(t, "ann/a.db")
	w.want(Found, "ann/a.db")
	if err := unix.Mount("tmpfs", w.path("ann"), "tmpfs", 0, "size=1m"); err != nil {
		t.Skip("cannot mount a file system:", err)
	}
	t.Cleanup(func() { w.check(unix.Unmount(w.path("ann"), 0)) })
	w.write("ann/b.db")
	w.check(w.Check(w.path("ann/b.db")))
	w.want(Created, "ann/b.db")
	w.write("ann/b.db")
	w.want(Written, "ann/b.db")
}

func TestRootReturns(t *testing.T) {
	w := watch(t, "a.db")
	w.want(Found, "a.db")
	w.check(os.Rename(w.root, w.root+".old"))
	w.want(RootLost, "")
	w.write("a.db")
	w.Verify()
	w.events = nil
	w.write("a.db")
	w.want(Written, "a.db")
}

func TestOverflow(t *testing.T) {
	text, err := os.ReadFile("/proc/sys/fs/inotify/max_queued_events")
	limit, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || limit > 1<<20 {
		t.Skip("the queue of events is too long to fill", err)
	}
	w := watch(t, "a.db", "b.db")
	w.want(Found, "a.db")
	for i := range limit + 1 { // Linux merges equal events that follow each other
		w.check(os.Chmod(w.path([]string{"a.db", "b.db"}[i%2]), 0o600))
	}
	w.write("lost/c.db")
	w.want(Found, "lost/c.db")
	w.write("lost/c.db")
	w.want(Written, "lost/c.db")
}

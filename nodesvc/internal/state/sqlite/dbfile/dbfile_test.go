//go:build linux

package dbfile

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
)

// patientWait only ends tests that hang.
const patientWait = time.Minute

// watch returns the activity of a database from now on.
func watch(t testing.TB, path string) *Activity {
	t.Helper()
	return watchThrough(t, path, func(a *Activity, suffix string, op dirwatch.Op) { a.Note(suffix, op) })
}

// watchThrough is watch, but leaves it to note to pass the events on.
func watchThrough(t testing.TB, path string, note func(a *Activity, suffix string, op dirwatch.Op)) *Activity {
	t.Helper()
	path, err := dbdisk.Target(path)
	if err != nil {
		t.Fatal(err)
	}
	var activity *Activity
	tree, err := dirwatch.New(dirwatch.Config{
		Root: filepath.Dir(path), Skips: func(string) bool { return true }, Follows: func(string) bool { return false },
		Handle: func(e dirwatch.Event) {
			if database, suffix := dbpath.Split(e.Path); e.Op == dirwatch.Overflow {
				activity.Lose()
			} else if database == path && e.Op != dirwatch.Found {
				note(activity, suffix, e.Op)
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tree.Close() })
	stamp, _ := StampOf(path)
	activity = NewActivity(stamp, tree.Drain)
	tree.Drain()
	return activity
}

func open(t testing.TB, path string) *File { return openKnown(t, path, watch(t, path), Mark{}) }

func openKnown(t testing.TB, path string, activity *Activity, known Mark) *File {
	t.Helper()
	f, err := Open(path, activity, known)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// reopen closes a file as one that is idle, and opens it again.
func reopen(t testing.TB, f *File) *File {
	t.Helper()
	if err := f.Tidy(); err != nil {
		t.Fatal(err)
	}
	mark := f.Mark()
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return openKnown(t, f.name, f.activity, mark)
}

func put(t testing.TB, f *File, content dbformat.Content, differing []uint32) {
	t.Helper()
	if err := f.Lock(patientWait); err != nil {
		t.Fatal(err)
	}
	defer f.Unlock()
	if err := f.Put(content, differing); err != nil {
		t.Fatal(err)
	}
}

// newDatabase returns a database with one row, and a connection that has first run the pragmas.
func newDatabase(t testing.TB, pragmas ...string) (path string, c connection) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "x.db")
	c = startService(t).connect(path, 5*time.Second)
	for _, pragma := range pragmas {
		c.do(pragma)
	}
	c.do("CREATE TABLE t(a)")
	c.do("INSERT INTO t VALUES (1)")
	return path, c
}

// newLogged is newDatabase in WAL mode.
func newLogged(t testing.TB, pragmas ...string) (path string, c connection) {
	t.Helper()
	return newDatabase(t, append(pragmas, "PRAGMA journal_mode=WAL")...)
}

// enlarge makes the database too large to be compared after each checkpoint, by pages that are free.
func (c connection) enlarge() {
	c.do("CREATE TABLE filler AS SELECT zeroblob(?)", SmallMax)
	c.do("DROP TABLE filler")
	c.do("PRAGMA wal_checkpoint(TRUNCATE)")
}

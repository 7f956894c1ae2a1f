//go:build linux

package sqlite

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// What is left of databases that the store does not have goes, by an erasure or by itself. The databases of the store stay.
func TestLeftoversGo(t *testing.T) {
	f := func(pattern, database, deleted string, remove func(*testNode) error) {
		t.Helper()
		c := newCluster(t, pattern)
		c.here.succeed("acme", func() {
			check(t, os.MkdirAll(filepath.Dir(c.here.path(database)), 0o700))
			addRow(t, c.here.path(database))
		})
		dir, name := filepath.Split(deleted)
		for _, n := range []*testNode{c.here, c.there} {
			leftovers := []string{n.path(deleted + "-wal"), n.path(deleted + "-journal"), n.path(filepath.Join(dir, standbyDir, name))}
			check(t, os.MkdirAll(filepath.Dir(leftovers[2]), 0o700))
			addRow(t, leftovers[2])
			check(t, os.WriteFile(leftovers[0], []byte("rows"), 0o600), os.WriteFile(leftovers[1], []byte("rows"), 0o600))
			wait.For(t, "the removal", func() bool { return remove(n) == nil })
			for _, path := range leftovers {
				if _, err := os.Lstat(path); err == nil {
					t.Errorf("%s is still there", path)
				}
			}
		}
		c.here.succeed("acme", func() {
			if rows := countRows(t, c.here.path(database)); rows != 1 {
				t.Errorf("the other database has %d rows", rows)
			}
		})
	}
	erase := func(key string) func(*testNode) error {
		return func(n *testNode) error { return n.Erase(t.Context(), n.view.Slot([]byte(key)), []byte(key)) }
	}
	purge := func(n *testNode) error { return n.RemoveLeftovers(t.Context()) }
	f("{key}.db", "acme.db", "bolt.db", erase("bolt"))
	f("{key}.db", "acme.db", "bolt.db", purge)
	f("{key}/*.db", "acme/new.db", "acme/old.db", erase("acme"))
	f("{key}/*.db", "acme/new.db", "acme/old.db", purge)
}

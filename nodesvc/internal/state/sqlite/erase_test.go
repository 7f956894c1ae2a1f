//go:build linux

package sqlite

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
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
			leftovers := []string{n.path(deleted + "-wal"), n.path(deleted + "-journal"), n.path(filepath.Join(dir, dbpath.StandbyDir, name))}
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

// connectElsewhere returns a function that runs a statement in another process, whose locks stay when this one closes the file.
func connectElsewhere(t *testing.T, path string) func(statement string) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	const script = `import sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
for line in sys.stdin: print(len(db.execute(line).fetchall()), flush=True)`
	python := exec.Command("python3", "-c", script, path)
	python.Stderr = os.Stderr
	in, inErr := python.StdinPipe()
	out, outErr := python.StdoutPipe()
	check(t, inErr, outErr, python.Start())
	t.Cleanup(func() { _, _ = in.Close(), python.Wait() })
	lines := bufio.NewScanner(out)
	return func(statement string) {
		t.Helper()
		if _, err := fmt.Fprintln(in, statement); err != nil || !lines.Scan() {
			t.Fatalf("%s has failed", statement)
		}
	}
}

// While the service reads, a deletion can only add to the log. The former rows have to go also if the key has a new database by then.
func TestErasureOfAKeyThatCameBack(t *testing.T) {
	const marker, insert = "a row of the former tenant", "INSERT INTO t VALUES ('balance=1000')"
	c := newCluster(t, "{key}.db")
	n, key := c.here, []byte("acme")
	slot, path := n.view.Slot(key), n.path("acme.db")
	var writer, reader func(string)
	n.succeed("acme", func() {
		writer, reader = connectElsewhere(t, path), connectElsewhere(t, path)
		writer("PRAGMA journal_mode = WAL")
		writer("CREATE TABLE old AS SELECT '" + marker + "'")
	})
	reader("BEGIN")
	reader("SELECT * FROM old")
	check(t, n.AroundKeyChange(t.Context(), slot, key, func() error { return n.UpdateParts(t.Context(), key, n.store.Install(slot, key, nil)) }))
	n.succeed("acme", func() { writer("CREATE TABLE t (v)"); writer(insert) })
	if n.Erase(t.Context(), slot, key) == nil {
		t.Error("the erasure is confirmed while the service reads the former rows")
	}
	reader("COMMIT")
	n.succeed("acme", func() {
		writer(insert)
		check(t, n.Erase(t.Context(), slot, key))
		reader(insert)
	})
	for _, file := range []string{path, path + "-wal"} {
		if content, err := os.ReadFile(file); err != nil || bytes.Contains(content, []byte(marker)) {
			t.Errorf("%s has the former row, or: %v", file, err)
		}
	}
	n.succeed("acme", func() { writer(insert) })
	n.wantRows("acme", 4)
	c.wantReplicated("acme", 4)
	n.wantNoWarnings()
}

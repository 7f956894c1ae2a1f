//go:build linux

package sqlite

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/tests/wait"
)

// TestFileLeftByACrash is not adopted. It stays until its key is used, and is then set aside with all its rows, whatever it is.
func TestFileLeftByACrash(t *testing.T) {
	for _, kind := range []string{"closed", "open", "link", strings.Repeat("long é", 34)} {
		t.Run(kind[:4], func(t *testing.T) {
			target := filepath.Join(t.TempDir(), "target")
			c := newCluster(t, "{key}.db", func(n *testNode) {
				if kind == "link" {
					check(t, os.Symlink(target, n.path("link.db")))
				}
				n.adding(kind + ".db")()
			})
			if kind == "open" {
				db := connect(t, c.here.path("open.db"))
				defer db.Close()
				execute(t, db, "SELECT * FROM t")
			}
			if c.here.placeAll(); countRows(t, c.here.path(kind+".db")) != 1 {
				t.Fatal("the file has not stayed")
			}
			c.here.wantRows(kind, 0)
			if c.here.wantKept(api.FileSetAside, kind+".db", 1); kind == "link" && countRows(t, target) != 1 {
				t.Error("the link's target is lost")
			}
		})
	}
}

// TestRestart: a file that was changed while no sidecar ran is set aside. One that the service changes when it starts counts, unless
// another node has written meanwhile. The others are not opened.
func TestRestart(t *testing.T) {
	c := newCluster(t, "{key}.db")
	for _, key := range []string{"idle", "stopped", "migrated", "busy"} {
		c.here.succeed(key, c.here.adding(key+".db"))
	}
	c.here.Close()
	c.move("migrated", true)
	c.move("busy", true)
	c.here.adding("stopped.db")()
	c.here.start()
	c.here.wantKept(api.FileSetAside, "stopped.db", 2)
	if c.here.placeAll(); c.here.Stats().Placed != 1 {
		t.Errorf("%+v", c.here.Stats())
	}
	c.here.warned.Lock()
	c.here.warnings = nil
	c.here.warned.Unlock()
	c.here.adding("migrated.db")()
	c.here.adding("busy.db")()
	c.there.succeed("busy", func() { c.there.adding("busy.db")(); c.there.adding("busy.db")() })
	c.move("migrated", false)
	c.move("busy", false)
	for key, rows := range map[string]int{"idle": 1, "stopped": 1, "migrated": 2, "busy": 3} {
		c.here.wantRows(key, rows)
	}
	c.here.wantKept(api.FileSetAside, "busy.db", 2)
}

// TestFilesWithoutLedger: a file that an earlier version has left is kept if it differs. It counts as written only if a write was seen.
func TestFilesWithoutLedger(t *testing.T) {
	f := func(name string, hasLedger, isWritten bool, rows int, wantReason string) {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "{key}.db")
			c.here.succeed("ann", c.here.adding("ann.db"))
			c.here.Close()
			if hasLedger {
				c.here.adding("ann.db")()
			} else {
				check(t, os.Remove(filepath.Join(c.here.dir, ledgerName)))
			}
			c.move("ann", true)
			c.there.succeed("ann", func() { c.there.adding("ann.db")(); c.there.adding("ann.db")() })
			if c.here.start(); isWritten {
				c.here.adding("ann.db")()
			}
			c.move("ann", false)
			c.here.wantRows("ann", 3)
			c.here.wantKept(api.FileSetAside, "ann.db", rows)
			if reason := c.here.warningsSoFar()[0].Reason; !strings.Contains(reason, wantReason) {
				t.Errorf("the reason is %q, want %q", reason, wantReason)
			}
		})
	}
	f("outdated", false, false, 1, reasonLeftOver)
	f("written after the start", false, true, 2, "the service wrote it")
	f("written before the start, with a ledger", true, false, 2, errUnseen.Error())
}

// TestFileOfSlotThatReturns: the node has no replica at its start, so it does not know the file. The cluster has the database all the same.
func TestFileOfSlotThatReturns(t *testing.T) {
	c := newCluster(t, "{key}.db", func(n *testNode) { n.adding("ann.db")() })
	c.move("ann", true)
	c.there.succeed("ann", func() { c.there.adding("ann.db")(); c.there.adding("ann.db")() })
	c.move("ann", false)
	c.here.wantRows("ann", 2)
	if c.here.wantKept(api.FileSetAside, "ann.db", 1); c.here.warningsSoFar()[0].Reason != reasonLeftOver {
		t.Errorf("%+v", c.here.warningsSoFar())
	}
}

// TestWritesAtTheStop are replicated if the node still serves the key, and kept otherwise.
func TestWritesAtTheStop(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("stays", c.here.adding("stays.db"))
	c.here.succeed("leaves", c.here.adding("leaves.db"))
	c.move("leaves", true)
	c.here.adding("stays.db")()
	c.here.adding("leaves.db")()
	c.here.Close()
	c.here.wantKept(api.FileSetAside, "leaves.db", 2)
	c.wantReplicated("stays", 2)
}

// TestIdleKeys: neither idle nor made-up keys are in memory, and each database is one file.
func TestIdleKeys(t *testing.T) {
	c := newCluster(t, "{key}.db")
	for i := range 50 {
		c.here.succeed(fmt.Sprint("made-up", i), func() {})
		c.here.succeed(fmt.Sprint(i), func() {
			db := connect(t, c.here.path(fmt.Sprint(i, ".db")))
			defer db.Close()
			execute(t, db, "PRAGMA journal_mode=PERSIST;"+insertRow)
		})
	}
	c.here.restAll()
	wait.For(t, "the keys to be forgotten", func() bool { return len(c.here.keysInMemory())+len(c.there.keysInMemory()) == 0 })
	if files, err := os.ReadDir(c.here.data); err != nil || len(files) != 50 || c.here.Stats().Open != 0 {
		t.Errorf("%d files (%v), %+v", len(files), err, c.here.Stats())
	}
}

// TestUnmatchedFiles are named before the response, unless they are local or gone.
func TestUnmatchedFiles(t *testing.T) {
	c := newCluster(t, "{key}.db", func(n *testNode) { n.local = []string{"cache/", "*.log", "users.db"} })
	c.here.succeed("ann", func() {
		for _, name := range []string{"cache/a/b", "deep/app.log", "users.db", "uploads/contract.pdf"} {
			c.here.adding(name)()
		}
	})
	warnings := c.here.warningsSoFar()
	for _, w := range warnings {
		if w.Kind != api.FileUnmatched || !strings.HasPrefix(w.Path, c.here.path("uploads/contract.pdf")) {
			t.Errorf("%+v", w)
		}
	}
	if _, err := c.here.Export(t.Context(), []byte("users"), ""); len(warnings) == 0 || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%d warnings, %v", len(warnings), err)
	}
}

// TestLostEvents: after the queue has overflowed, every change is found all the same.
func TestLostEvents(t *testing.T) {
	c := newCluster(t, "{key}.db", func(n *testNode) { n.local = []string{"noise*"} })
	for _, key := range []string{"changed", "deleted", "same"} {
		c.here.succeed(key, c.here.adding(key+".db"))
	}
	c.here.restAll()
	c.here.succeed("office", func() {
		c.here.Replicator.mu.Lock() // no event is handled
		defer c.here.Replicator.mu.Unlock()
		for i := range 20000 {
			check(t, os.WriteFile(c.here.path(fmt.Sprint("noise", i%2)), nil, 0o600))
		}
		c.here.adding("changed.db")()
		c.here.adding("new.db")()
		check(t, os.Remove(c.here.path("deleted.db")))
	})
	for key, rows := range map[string]int{"changed": 2, "deleted": 0, "same": 1, "new": 1} {
		c.wantReplicated(key, rows)
	}
}

// TestKeysThatCannotHaveFiles are refused before the service sees them.
func TestKeysThatCannotHaveFiles(t *testing.T) {
	c := newCluster(t, "{key}")
	for _, key := range []string{"ann-wal", "ann-journal", ".stead", ".stead-" + strings.Repeat("A", 26), strings.Repeat("k", dbpath.NameMax+1), "a/b"} {
		if _, err := c.here.Enter(t.Context(), 0, []byte(key)); api.CodeOf(err) != api.CodeBadKey {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// TestRestartBlamesNoBystander: the sidecar's own work on one file of a key is no reason to fail a request for what another one has.
func TestRestartBlamesNoBystander(t *testing.T) {
	c := newCluster(t, "{key}/*.db")
	names := []string{"ann/a.db", "ann/b.db"}
	for _, name := range names {
		c.here.succeed("ann", c.here.adding(name))
	}
	c.here.Close()
	check(t, os.Remove(c.here.path(names[0])))
	addRow(t, c.here.path(names[1]))
	c.here.start()
	c.here.succeed("bob", c.here.placeAll)
	c.here.wantKept(api.FileSetAside, names[1], 2)
}

//go:build linux

package sqlite

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// TestDirectoryMovesDuringFirstWrite: the database counts as deleted, although the ledger has not got it yet.
func TestDirectoryMovesDuringFirstWrite(t *testing.T) {
	c := newCluster(t, "{key}/*.db")
	check(t, os.Mkdir(c.here.path("ann"), 0o700))
	c.here.succeed("ann", c.here.adding("ann/a.db"))
	scratch := filepath.Join(t.TempDir(), "b.db")
	addRow(t, scratch)
	c.applied.Lock()
	check(t, os.Rename(scratch, c.here.path("ann/b.db")))
	wait.For(t, "the write to be sent", func() bool {
		c.here.Replicator.mu.Lock()
		defer c.here.Replicator.mu.Unlock()
		d := c.here.paths[c.here.path("ann/b.db")]
		return d != nil && d.isSending
	})
	check(t, os.Rename(c.here.path("ann"), filepath.Join(t.TempDir(), "gone")))
	c.here.tree.Drain()
	c.applied.Unlock()
	c.here.succeed("ann", func() {})
	if _, err := os.Stat(c.here.path("ann/b.db")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the database is back: %v", err)
	}
}

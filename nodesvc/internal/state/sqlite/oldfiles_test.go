//go:build linux

package sqlite

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

func (n *testNode) wantRefused(key, name string) {
	n.t.Helper()
	n.placeAll()
	_, err := n.Enter(n.t.Context(), n.view.Slot([]byte(key)), []byte(key))
	if api.CodeOf(err) != api.CodeStateUnusable || !strings.Contains(err.Error(), n.path(name)) || countRows(n.t, n.path(name)) != 1 {
		n.t.Fatalf("a request for %s gives %v", key, err)
	}
}

// importCopy imports the database with one row that the key "template" has.
func (n *testNode) importCopy(key, file string) {
	n.t.Helper()
	content, err := n.Export(n.t.Context(), []byte("template"), "a")
	check(n.t, err)
	defer content.Close()
	digest, err := dbformat.DigestOf(content, nil)
	check(n.t, err)
	_, err = n.Import(n.t.Context(), []byte(key), file, content, digest, false)
	check(n.t, err)
}

// TestOldFiles: a key is not served until each of its old files is imported or moved away. Empty files do not count.
func TestOldFiles(t *testing.T) {
	c := newCluster(t, "{key}/*.db", func(n *testNode) {
		n.isJoining.Store(true)
		for _, name := range []string{"ann/a.db", "ann/b.db", "bob/a.db"} {
			n.adding(name)()
		}
		check(t, os.WriteFile(n.path("bob/empty.db"), nil, 0o600))
	})
	c.here.succeed("template", c.here.adding("template/a.db"))
	c.here.wantRefused("ann", "ann/a.db")
	c.here.importCopy("ann", "a")
	c.here.wantRefused("ann", "ann/b.db")
	c.here.importCopy("ann", "b")
	c.here.succeed("ann", c.here.adding("ann/b.db"))
	if rows := countRows(t, c.here.path("ann/b.db")); rows != 2 || c.here.OldFile() != c.here.path("bob/a.db") {
		t.Errorf("%d rows; the old file is %q", rows, c.here.OldFile())
	}
	c.here.wantRefused("bob", "bob/a.db")
	check(t, os.Rename(c.here.path("bob/a.db"), filepath.Join(t.TempDir(), "a.db")))
	if c.here.succeed("bob", func() {}); c.here.OldFile() != "" {
		t.Errorf("the old file is %q", c.here.OldFile())
	}
}

// TestFileOlderThanTheStore is old also on a node that the cluster knows, as after an upgrade or with a replaced disk.
func TestFileOlderThanTheStore(t *testing.T) {
	c := newCluster(t, "{key}.db", func(n *testNode) {
		n.adding("ann.db")()
		n.storeDir = t.TempDir()
	})
	if dbfile.BornAt(c.here.storeDir) == 0 {
		t.Skip("the file system does not record when a file was created")
	}
	c.here.wantRefused("ann", "ann.db")
	c.here.Close()
	c.here.start()
	c.here.wantRefused("ann", "ann.db")
}

// TestFilesAddedWhileStopped are replicated, on whichever node their keys are.
func TestFilesAddedWhileStopped(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.move("bob", true)
	c.here.Close()
	c.here.adding("ann.db")()
	c.here.adding("bob.db")()
	c.here.start()
	c.here.wantRows("ann", 1)
	c.here.Close()
	c.wantReplicated("ann", 1)
	c.wantReplicated("bob", 1)
}

//go:build linux

package sqlite

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestSignUp: a database that is created for another node's key is there before the response, also if other responses pass while it is
// built, or if its slot moves away meanwhile.
func TestSignUp(t *testing.T) {
	for _, movesLate := range []bool{false, true} {
		c := newCluster(t, "{key}.db")
		c.move("acme", !movesLate)
		c.here.succeed("www", func() {
			for range 3 {
				c.here.succeed("bob", c.here.adding("acme.db"))
				c.move("acme", true)
			}
			c.here.adding("acme.db")()
		})
		c.there.wantRows("acme", 4)
		c.here.wantNoWarnings()
	}
}

// TestSignUpIsWithdrawn: a file that the service deletes again leaves nothing.
func TestSignUpIsWithdrawn(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.move("acme", true)
	c.here.succeed("www", c.here.adding("acme.db"))
	c.here.succeed("www", func() { check(t, os.Remove(c.here.path("acme.db"))) })
	c.there.wantRows("acme", 0)
}

// TestKeyOfAnotherNode: a write to a database that another node has changed or deleted is set aside. Each request fails that may have
// made the write. Only a request that was alone learns the file's name.
func TestKeyOfAnotherNode(t *testing.T) {
	f := func(name string, isAlone bool, kept, left int, before func(c *cluster)) {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "{key}.db")
			c.move("acme", true)
			before(c)
			if !isAlone {
				other := c.here.enter("bob")
				defer func() {
					if err := other.Settle(t.Context()); api.CodeOf(err) != api.CodeStateUnusable {
						t.Error(err)
					}
					other.Leave()
				}()
			}
			err := c.here.request("www", c.here.adding("acme.db"))
			if api.CodeOf(err) != api.CodeStateUnusable || isAlone != strings.Contains(err.Error(), c.here.path("acme.db")) {
				t.Error(err)
			}
			c.here.wantKept(api.FileSetAside, "acme.db", kept)
			c.there.wantRows("acme", left)
		})
	}
	exists := func(c *cluster) {
		c.there.succeed("acme", func() { c.there.adding("acme.db")(); c.there.adding("acme.db")() })
	}
	f("exists", true, 1, 2, exists)
	f("beside another tenant", false, 1, 2, exists)
	f("deleted after its sign-up", true, 2, 0, func(c *cluster) {
		c.here.succeed("www", c.here.adding("acme.db"))
		c.there.succeed("acme", func() { check(c.t, os.Remove(c.there.path("acme.db"))) })
	})
}

// TestOpenDatabaseOfAnotherNode: a service that goes on writing fills one copy, not the disk.
func TestOpenDatabaseOfAnotherNode(t *testing.T) {
	c := newCluster(t, "{key}.db")
	db := connect(t, c.here.path("ann.db"))
	defer db.Close()
	c.here.succeed("ann", func() { execute(t, db, insertRow) })
	c.move("ann", true)
	for range 3 {
		if err := c.here.request("www", func() { execute(t, db, insertRow) }); api.CodeOf(err) != api.CodeStateUnusable {
			t.Fatal(err)
		}
	}
	c.here.Close()
	warnings := c.here.warningsSoFar()
	for _, w := range warnings {
		if w.KeptAt != warnings[0].KeptAt || countRows(t, w.KeptAt) != 4 {
			t.Fatalf("%+v", warnings)
		}
	}
	c.there.wantRows("ann", 1)
}

// TestSlowCopyWithoutEvents: sendfile and copy_file_range have one event, at their end. A job's copy that takes long is no damage.
func TestSlowCopyWithoutEvents(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.move("acme", true)
	outside := filepath.Join(t.TempDir(), "copy")
	addRow(t, outside)
	content, err := os.ReadFile(outside)
	check(t, err, os.Truncate(outside, int64(len(content)/2)))
	writer, err := os.OpenFile(outside, os.O_WRONLY|os.O_APPEND, 0)
	check(t, err, os.Rename(outside, c.here.path("acme.db")))
	time.Sleep(3 * (changeInterval + quietClosed))
	_, err = writer.Write(content[len(content)/2:])
	check(t, err, writer.Close())
	c.here.succeed("www", func() {})
	c.there.wantRows("acme", 1)
	c.here.wantNoWarnings()
}

// TestRefusedWriteIsNotOffered: a request that is told that it had no effect has created no database on its key's next node.
func TestRefusedWriteIsNotOffered(t *testing.T) {
	c := newCluster(t, "{key}.db")
	err := c.here.request("ann", func() {
		c.move("ann", true)
		c.here.adding("ann.db")()
		c.here.wantKept(api.FileSetAside, "ann.db", 1)
	})
	if api.CodeOf(err) != api.CodeWriteUndone {
		t.Error(err)
	}
	c.there.wantRows("ann", 0)
}

// TestLateWriteOfUnfinishedRequest: the service may still work on a request that it has not answered, so other keys are served.
func TestLateWriteOfUnfinishedRequest(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	unfinished := c.here.enter("ann")
	unfinished.MarkUnfinished()
	unfinished.Leave()
	c.wantReplicated("ann", 1)
	c.here.succeed("bob", c.here.adding("ann.db"))
	c.here.wantKept(api.FileSetAside, "ann.db", 2)
}

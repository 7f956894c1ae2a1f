//go:build linux

package sqlite

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// newStandby returns a cluster in which ann has one row at the end of a large database, and the path of its standby on the second node.
func newStandby(t *testing.T) (c *cluster, standby string) {
	c = newCluster(t, "{key}.db")
	c.here.succeed("ann", func() {
		db := connect(t, c.here.path("ann.db"))
		defer db.Close()
		execute(t, db, "PRAGMA page_size=65536; PRAGMA journal_mode=WAL; CREATE TABLE filler AS SELECT zeroblob(33 << 20);"+insertRow)
	})
	standby = c.there.path(dbpath.StandbyDir + "/ann.db")
	c.awaitStandby(standby, 1)
	return c, standby
}

func (c *cluster) awaitStandby(path string, rows int) {
	wait.For(c.t, "the standby", func() bool {
		content, _ := os.ReadFile(path) // it may not be there yet
		return bytes.Count(content, []byte("balance=1000")) == rows
	})
	c.there.betweenRounds("ann", func() {})
}

// flipInPlace changes a bit of the row, and leaves the file's time.
func flipInPlace(t *testing.T, path string) {
	before, err := os.Stat(path)
	content, readErr := os.ReadFile(path)
	check(t, err, readErr)
	content[bytes.LastIndex(content, []byte("=1000"))+1] ^= 8
	check(t, os.WriteFile(path, content, 0o600), os.Chtimes(path, time.Time{}, before.ModTime()))
}

// TestOlderStandby is found by its stamp, before a request reads it.
func TestOlderStandby(t *testing.T) {
	tier.Long(t)
	c, standby := newStandby(t)
	older, err := os.ReadFile(standby)
	c.here.succeed("ann", c.here.adding("ann.db"))
	c.awaitStandby(standby, 2)
	check(t, err, os.WriteFile(standby, older, 0o600))
	c.there.auditor.Close() // it could be faster than the request
	c.move("ann", true)
	visit, err := c.there.EnterToRead(t.Context(), c.view.Slot([]byte("ann")), []byte("ann"))
	check(t, err)
	defer visit.Leave()
	if rows := countRows(t, c.there.path("ann.db")); rows != 2 {
		t.Errorf("the request finds %d rows", rows)
	}
	c.there.wantKept(api.FileDamaged, "ann.db", 1)
}

// TestWriteWaitsForVerification: after a takeover it does not build on a bit that has flipped in the standby.
func TestWriteWaitsForVerification(t *testing.T) {
	tier.Long(t)
	c, standby := newStandby(t)
	flipInPlace(t, standby)
	c.there.auditor.Close()
	c.move("ann", true)
	c.there.succeed("ann", c.there.adding("ann.db"))
	c.there.wantKept(api.FileDamaged, "ann.db", 0)
	c.move("ann", false)
	c.here.wantRows("ann", 2)
}

// TestCheckAuditsStandby: a sound one passes while writes arrive, and a damaged one is written again.
func TestCheckAuditsStandby(t *testing.T) {
	tier.Long(t)
	c, standby := newStandby(t)
	verify := func() { check(t, c.there.store.VerifyFiles(t.Context(), 0, 1, func(int) error { return nil })) }
	c.here.succeed("ann", c.here.adding("ann.db"))
	verify()
	c.there.wantNoWarnings()
	c.awaitStandby(standby, 2)
	flipInPlace(t, standby)
	verify()
	c.there.wantKept(api.FileDamaged, "ann.db", 1)
	c.awaitStandby(standby, 2)
}

// TestOlderCopyInPlace loses. If a request may have restored it on purpose, it wins, and the newer one is kept.
func TestOlderCopyInPlace(t *testing.T) {
	for _, isRequested := range []bool{false, true} {
		c := newAnn(t, 0)
		older, err := os.ReadFile(c.here.path("ann.db"))
		check(t, err)
		c.here.succeed("ann", c.here.adding("ann.db"))
		restore := func() {
			c.here.betweenRounds("ann", func() { check(t, os.WriteFile(c.here.path("ann.db"), older, 0o600)) })
		}
		if isRequested {
			c.here.succeed("ann", restore)
			c.here.wantKept(api.FileHealed, "ann.db", 2)
			c.wantReplicated("ann", 1)
		} else {
			restore()
			c.here.wantKept(api.FileDamaged, "ann.db", 1)
			c.wantReplicated("ann", 2)
		}
	}
}

// TestRenamedCopyIsAWrite: the replicas take an older copy, whenever it comes. They keep what they had if no request explains it.
func TestRenamedCopyIsAWrite(t *testing.T) {
	f := func(name, journal string, isKept bool, around func(c *cluster, restore func())) {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "{key}.db")
			path, backup := c.here.path("ann.db"), c.here.dir+"/backup"
			c.here.succeed("ann", func() {
				db := connect(t, path)
				defer db.Close()
				execute(t, db, "PRAGMA journal_mode="+journal+";"+insertRow+"; VACUUM INTO '"+backup+"'")
			})
			check(t, os.Chtimes(backup, time.Time{}, time.Now().Add(-time.Hour)))
			c.here.succeed("ann", c.here.adding("ann.db"))
			around(c, func() { check(t, os.Rename(backup, path)) })
			c.here.wantRows("ann", 1)
			if isKept {
				c.here.wantKept(api.FileHealed, "ann.db", 2)
			} else {
				c.here.wantNoWarnings()
			}
			c.wantReplicated("ann", 1)
		})
	}
	for _, journal := range []string{"DELETE", "WAL"} {
		f("request", journal, false, func(c *cluster, restore func()) { c.here.succeed("ann", restore) })
		f("request for another key", journal, true, func(c *cluster, restore func()) { c.here.succeed("office", restore) })
		f("job", journal, true, func(_ *cluster, restore func()) { restore() })
		f("job after a rest", journal, true, func(c *cluster, restore func()) {
			c.here.restAll()
			restore()
		})
	}
}

// TestTemplateLooksLikeOlderCopy: both can have the same bytes and a new time, and only the change counter shows the age of a copy whose
// state was never replicated. So the replicas' version is kept, unless the request has put another file in its place.
func TestTemplateLooksLikeOlderCopy(t *testing.T) {
	f := func(name string, isKept bool, replace func(template, path string, content []byte) error) {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "{key}.db")
			template, path := t.TempDir()+"/template.db", c.here.path("ann.db")
			var older []byte
			c.here.succeed("ann", func() {
				addRow(t, path)
				older, _ = os.ReadFile(path) // compared below
				addRow(t, path)
			})
			addRow(t, template)
			content, err := os.ReadFile(template)
			if check(t, err); !bytes.Equal(content, older) {
				t.Fatal("the template differs from the older copy")
			}
			if c.here.succeed("ann", func() { check(t, replace(template, path, content)) }); isKept {
				c.here.wantKept(api.FileHealed, "ann.db", 2)
			} else {
				c.here.wantNoWarnings()
			}
			c.wantReplicated("ann", 1)
		})
	}
	f("copied", true, func(_, path string, content []byte) error { return os.WriteFile(path, content, 0o600) })
	f("renamed", false, func(template, path string, _ []byte) error { return os.Rename(template, path) })
	f("after a deletion", false, func(template, path string, _ []byte) error {
		return errors.Join(os.Remove(path), os.Rename(template, path))
	})
}

// rot flips a bit of the row in a file that is in use, and has the sidecar forget the events of that.
func (n *testNode) rot() {
	n.betweenRounds("ann", func() {
		flipInPlace(n.t, n.path("ann.db"))
		n.tree.Drain()
		k := n.useKey(n.view.Slot([]byte("ann")), []byte("ann"))
		defer k.release()
		d := k.list()[0]
		d.close()
		stamp, err := dbfile.StampOf(d.path)
		n.Replicator.mu.Lock()
		d.activity, d.covered = dbfile.NewActivity(stamp, n.tree.Drain), d.events
		n.Replicator.mu.Unlock()
		check(n.t, err, d.open())
	})
}

// TestBitInFileThatIsInUse: neither the audit nor the next commit takes it for a write.
func TestBitInFileThatIsInUse(t *testing.T) {
	for _, isAudited := range []bool{true, false} {
		c := newAnn(t, 0)
		if c.here.rot(); isAudited {
			c.here.checkAll(1)
		} else {
			c.here.auditor.Close()
			wait.For(t, "the file to rest", func() bool {
				c.here.enter("ann").Leave()
				return len(c.here.warningsSoFar()) > 0
			})
		}
		c.here.wantKept(api.FileDamaged, "ann.db", 0)
		c.wantReplicated("ann", 1)
	}
}

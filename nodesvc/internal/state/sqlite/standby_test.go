//go:build linux

package sqlite

import (
	"os"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestStandby: a node that holds a replica has a file of a large database before it says that it is prepared, and only moves it when it
// takes over. The file that the first node has served becomes its standby.
func TestStandby(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, "{key}.db")
	slot, standby := c.view.Slot([]byte("acme")), dbpath.StandbyDir+"/acme.db"
	c.here.succeed("acme", func() {
		db := connect(t, c.here.path("acme.db"))
		defer db.Close()
		execute(t, db, "PRAGMA page_size=65536; CREATE TABLE filler AS SELECT zeroblob(33 << 20);"+insertRow)
	})
	wait.For(t, "the second node to be prepared", func() bool { return c.there.store.IsPrepared(slot) })
	before, err := dbfile.StampOf(c.there.path(standby))
	served, servedErr := dbfile.StampOf(c.here.path("acme.db"))
	check(t, err, servedErr)
	c.here.succeed("acme", c.here.adding("acme.db"))
	c.wantReplicated("acme", 2)
	if now, err := dbfile.StampOf(c.there.path("acme.db")); err != nil || now.Inode != before.Inode {
		t.Errorf("the file was written again (%v)", err)
	}
	c.there.succeed("acme", c.there.adding("acme.db"))
	wait.For(t, "the file to leave", func() bool { _, err := os.Stat(c.here.path("acme.db")); return err != nil })
	if now, err := dbfile.StampOf(c.here.path(standby)); err != nil || now.Inode != served.Inode {
		t.Errorf("the standby is another file (%v)", err)
	}
	c.move("acme", false)
	c.here.wantRows("acme", 3)
	c.here.wantNoWarnings()
	c.there.wantNoWarnings()
}

// TestStandbyIsNotComparedAtTakeover: the events of the move do not look like another program's copy, after which all pages are compared
// while the first request waits.
func TestStandbyIsNotComparedAtTakeover(t *testing.T) {
	c := newCluster(t, "{key}.db")
	slot := c.view.Slot([]byte("acme"))
	c.here.succeed("acme", func() {
		db := connect(t, c.here.path("acme.db"))
		defer db.Close()
		execute(t, db, "PRAGMA page_size=65536; CREATE TABLE filler AS SELECT zeroblob(33 << 20);"+insertRow)
	})
	wait.For(t, "the second node to be prepared", func() bool { return c.there.store.IsPrepared(slot) })
	k := c.there.useKey(slot, []byte("acme"))
	defer k.release()
	k.turn.take()
	defer k.turn.end()
	check(t, k.place(busyWait))
	d := k.list()[0]
	check(t, d.open())
	if _, isAll, _ := d.file.Pending(); isAll {
		t.Error("all pages are compared")
	}
}

// TestWriteWhileFileBecomesStandby: a record that is applied while the former primary examines its file is in the standby afterwards.
func TestWriteWhileFileBecomesStandby(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, "{key}.db")
	c.here.succeed("acme", func() {
		db := connect(t, c.here.path("acme.db"))
		defer db.Close()
		execute(t, db, "PRAGMA page_size=65536; CREATE TABLE filler AS SELECT zeroblob(33 << 20);"+insertRow)
	})
	k := c.here.useKey(c.view.Slot([]byte("acme")), []byte("acme"))
	k.turn.take()
	d := k.list()[0]
	content, done, err := d.stored()
	check(t, err, d.open(), d.file.Lock(busyWait))
	c.move("acme", true)
	c.there.succeed("acme", c.there.adding("acme.db"))
	isGone, err := d.dismissLocked(content, dismissal{removes: true})
	done()
	d.file.Unlock()
	d.forget()
	k.turn.end()
	k.release()
	if err != nil || !isGone {
		t.Fatal(isGone, err)
	}
	c.move("acme", false)
	c.here.wantRows("acme", 2)
}

// TestModeChangesElsewhere: a file whose content is still current gets the mode that it was given on another node.
func TestModeChangesElsewhere(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("acme", c.here.adding("acme.db"))
	open := connect(t, c.here.path("acme.db")) // so the file stays
	defer open.Close()
	check(t, open.Ping())
	c.move("acme", true)
	c.there.succeed("acme", func() { check(t, os.Chmod(c.there.path("acme.db"), 0o604)) })
	k := c.here.useKey(c.view.Slot([]byte("acme")), []byte("acme"))
	if k.currentPhase() != keyUnplaced {
		t.Error("the key counts as placed")
	}
	k.release()
	c.move("acme", false)
	c.here.wantRows("acme", 1)
	if info, err := os.Stat(c.here.path("acme.db")); err != nil || info.Mode().Perm() != 0o604 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
}

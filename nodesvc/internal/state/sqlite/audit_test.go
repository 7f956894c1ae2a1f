//go:build linux

package sqlite

import (
	"bytes"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// miss has the capture of ann.db read what write does, and send none of it.
func (n *testNode) miss(write func()) {
	n.t.Helper()
	k := n.useKey(n.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()
	k.turn.take()
	defer k.turn.end()
	d := k.list()[0]
	check(n.t, d.open())
	write()
	changes, err := d.file.Changes(time.Minute)
	check(n.t, err)
	d.file.Accept(changes)
	e, _ := d.entry()
	d.record(e.Version)
	d.noteWrites(true)
	d.cover(d.eventsSoFar())
}

// checkAll is stead slots check for the slot of ann.
func (n *testNode) checkAll(differences uint64) {
	n.t.Helper()
	_, err := n.auditor.Check(n.t.Context(), n.view.Slot([]byte("ann")))
	if report := n.auditor.Report(); err != nil || report != (api.AuditReport{Differences: differences}) {
		n.t.Fatalf("%+v, %v", report, err)
	}
}

// newAnn returns a cluster in which ann has one row, and so many further megabytes.
func newAnn(t *testing.T, megabytes int) *cluster {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", func() {
		db := connect(t, c.here.path("ann.db"))
		execute(t, db, insertRow)
		_, err := db.Exec("CREATE TABLE pad AS SELECT zeroblob(?)", megabytes<<20)
		check(t, err, db.Close())
	})
	return c
}

// flip changes the row of a closed file as a disk does: without an event, and without a new time.
func (n *testNode) flip(old, new string) {
	n.Close()
	path := n.path("ann.db")
	before, err := os.Stat(path)
	content, readErr := os.ReadFile(path)
	check(n.t, err, readErr, os.WriteFile(path, bytes.Replace(content, []byte(old), []byte(new), 1), 0o600), os.Chtimes(path, time.Time{}, before.ModTime()))
	n.start()
}

// TestMissedWriteIsHealed: the file wins, and what the replicas had is kept.
func TestMissedWriteIsHealed(t *testing.T) {
	for _, megabytes := range []int{0, 5} {
		c := newAnn(t, megabytes)
		c.here.miss(c.here.adding("ann.db"))
		c.here.checkAll(1)
		c.here.wantKept(api.FileHealed, "ann.db", 1)
		c.wantReplicated("ann", 2)
	}
}

// TestMissedWriteSurvivesRest: a wake does not take it for a fault of the disk.
func TestMissedWriteSurvivesRest(t *testing.T) {
	c := newAnn(t, 0)
	c.here.miss(c.here.adding("ann.db"))
	c.here.restAll()
	c.here.wantRows("ann", 2)
	c.wantReplicated("ann", 2)
}

// TestUnsoundFileLoses also if the node has served its key all the time.
func TestUnsoundFileLoses(t *testing.T) {
	tier.Long(t)
	c := newAnn(t, 5)
	db := connect(t, c.here.path("ann.db"))
	defer db.Close()
	c.here.succeed("ann", func() { execute(t, db, "PRAGMA journal_mode=WAL; PRAGMA user_version=1") })
	file, err := os.OpenFile(c.here.path("ann.db"), os.O_RDWR, 0)
	check(t, err)
	defer file.Close()
	_, err = file.WriteAt([]byte("garbage"), 4096) // it looks like a checkpoint
	check(t, err)
	wait.For(t, "the audit", func() bool {
		_, err := c.here.auditor.Check(t.Context(), c.view.Slot([]byte("ann")))
		return err == nil
	})
	c.here.wantKept(api.FileDamaged, "ann.db", -1)
	c.wantReplicated("ann", 1)
}

// TestMissedWriteIsNoDamage: the close of its descriptor shows it before an audit does, as when the service restarts. The operator must
// not be told just to delete the copy.
func TestMissedWriteIsNoDamage(t *testing.T) {
	c := newAnn(t, 5)
	db := connect(t, c.here.path("ann.db"))
	defer db.Close()
	c.here.succeed("ann", func() { execute(t, db, "PRAGMA journal_mode=WAL; PRAGMA user_version=1") })
	file, err := os.OpenFile(c.here.path("ann.db"), os.O_RDWR, 0)
	check(t, err)
	c.here.succeed("ann", func() {
		_, err = file.WriteAt([]byte("unseen"), 1<<20+100) // in the padding
	})
	check(t, err, file.Close())
	c.here.wantKept(api.FileSetAside, "ann.db", 1)
}

// TestUndoneFileLoses: after an undo, a difference may be what was undone.
func TestUndoneFileLoses(t *testing.T) {
	c := newAnn(t, 5)
	c.here.miss(c.here.adding("ann.db"))
	c.refuses.Store(api.NewProblem(api.CodeTooFewInSync, ""))
	if err := c.here.request("ann", func() {
		db := connect(t, c.here.path("ann.db"))
		defer db.Close()
		execute(t, db, "CREATE TABLE undone (a)")
	}); err == nil {
		t.Fatal("the request succeeds")
	}
	c.refuses.Store(nil)
	c.here.checkAll(1)
	c.here.wantKept(api.FileSetAside, "ann.db", 2)
	c.here.wantRows("ann", 1)
	c.wantReplicated("ann", 1)
}

// TestFileIsAuditedBeforeItGoes: the former primary keeps what it has missed.
func TestFileIsAuditedBeforeItGoes(t *testing.T) {
	c := newAnn(t, 5)
	c.here.miss(c.here.adding("ann.db"))
	c.wantReplicated("ann", 1)
	wait.For(t, "the file to go", func() bool {
		k := c.here.useKey(c.view.Slot([]byte("ann")), []byte("ann"))
		defer k.release()
		k.ifFree(func() { k.remove() })
		_, err := os.Stat(c.here.path("ann.db"))
		return err != nil
	})
	c.here.wantKept(api.FileSetAside, "ann.db", 2)
}

// TestRotInLargeFile: the store wins, also if the service writes before the audit has got that far.
func TestRotInLargeFile(t *testing.T) {
	tier.Long(t)
	c := newAnn(t, 100)
	c.here.succeed("ann", func() {
		db := connect(t, c.here.path("ann.db"))
		defer db.Close()
		execute(t, db, "PRAGMA journal_mode=WAL; CREATE TABLE last AS SELECT 'sound' AS word")
	})
	c.here.restAll()
	c.here.checkAll(0) // only in an audited file is a difference known to be the disk's
	c.here.restAll()
	c.here.flip("sound", "round")
	_ = c.here.request("ann", c.here.adding("ann.db")) // it fails if the audit is faster
	c.here.checkAll(1)
	c.here.wantKept(api.FileDamaged, "ann.db", -1)
	if content, err := os.ReadFile(c.here.path("ann.db")); err != nil || !bytes.Contains(content, []byte("sound")) {
		t.Error("the file is not put back:", err)
	}
}

// TestEarlierStampCountsAsWritten: what a version without audits has missed is healed after the upgrade, without a request.
func TestEarlierStampCountsAsWritten(t *testing.T) {
	c := newAnn(t, 0)
	c.here.miss(c.here.adding("ann.db"))
	c.here.auditor.Close()
	c.here.restAll()
	c.here.ledger.Update(keystate.Name{Slot: c.view.Slot([]byte("ann")), Key: []byte("ann")}, func(e *ledger.Entry) { e.Standing = audit.Earlier })
	c.here.Replicator.Close()
	c.here.start()
	c.here.wantKept(api.FileHealed, "ann.db", 1)
	c.wantReplicated("ann", 2)
}

// TestFileIsAuditedBeforeItIsOverwritten: also if its key has come back already, as no later round would find the missed write.
func TestFileIsAuditedBeforeItIsOverwritten(t *testing.T) {
	c := newAnn(t, 5)
	c.here.miss(c.here.adding("ann.db"))
	k := c.here.useKey(c.view.Slot([]byte("ann")), []byte("ann"))
	k.list()[0].setWrong()
	c.here.Replicator.mu.Lock()
	k.invalidate(errUndone())
	c.here.Replicator.mu.Unlock()
	k.release()
	c.here.wantRows("ann", 1)
	c.here.wantKept(api.FileSetAside, "ann.db", 2)
}

// TestMissedWriteIsNoFailedOne: a comparison of all pages finds it after the key has left. Neither a close nor a request that has failed
// explains it.
func TestMissedWriteIsNoFailedOne(t *testing.T) {
	for _, hasFailedWrite := range []bool{false, true} {
		c := newAnn(t, 5)
		db := connect(t, c.here.path("ann.db"))
		defer db.Close()
		c.here.succeed("ann", func() { execute(t, db, "PRAGMA journal_mode=WAL; PRAGMA user_version=1") })
		content, err := os.ReadFile(c.here.path("ann.db"))
		file, openErr := os.OpenFile(c.here.path("ann.db"), os.O_RDWR, 0)
		check(t, err, openErr)
		c.here.succeed("ann", func() { // it looks like a checkpoint
			_, err := file.WriteAt([]byte("balance=2000"), int64(bytes.Index(content, []byte("balance=1000"))))
			check(t, err)
		})
		k := c.here.useKey(c.view.Slot([]byte("ann")), []byte("ann"))
		visit := c.here.enter("ann")
		k.turn.take()
		c.move("ann", true)
		if check(t, file.Close()); hasFailedWrite {
			execute(t, db, "PRAGMA user_version=2")
		}
		c.here.tree.Drain()
		k.turn.end()
		c.here.wantKept(api.FileSetAside, "ann.db", 0)
		visit.Leave()
		k.release()
	}
}

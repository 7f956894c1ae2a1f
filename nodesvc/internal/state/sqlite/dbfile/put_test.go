//go:build linux

package dbfile

import (
	"errors"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/tests/tier"
)

// TestPutUndoesWhatIsInTheDatabase: what was committed and not accepted is undone, also if a checkpoint has copied it into the database and
// the log has begun again. The caller need not name its pages.
func TestPutUndoesWhatIsInTheDatabase(t *testing.T) {
	f := func(name string, commit func(path string, c connection)) {
		t.Run(name, func(t *testing.T) {
			path, c := newLogged(t)
			c.enlarge()
			c.close()
			f := open(t, path)
			var replica copyOf
			replica.follow(t, f)
			for range 3 {
				c = c.service.connect(path, 0)
				commit(path, c)
				put(t, f, &replica, []uint32{})
				c = c.service.connect(path, 0)
				c.want("SELECT a FROM t", "[[1]]")
				c.want("PRAGMA integrity_check", `[["ok"]]`)
				c.close()
				replica.follow(t, f)
			}
		})
	}
	f("last connection closes", func(_ string, c connection) {
		c.do("INSERT INTO t VALUES (2)")
		c.close()
	})
	f("checkpoint", func(_ string, c connection) {
		c.do("INSERT INTO t VALUES (2)")
		c.do("PRAGMA wal_checkpoint(TRUNCATE)")
		c.do("CREATE TABLE u(a)")
		c.close()
	})
	f("checkpoint after Changes", func(path string, c connection) {
		c.do("INSERT INTO t VALUES (2)")
		c.do("PRAGMA wal_checkpoint(RESTART)")
		c.close()
		c = c.service.connect(path, 0)
		c.do("CREATE TABLE u(a)")
		c.close()
	})
}

// TestPutBesideTransactions: a writer is in the way of Put. A reader in WAL mode is not, and keeps its state.
func TestPutBesideTransactions(t *testing.T) {
	path, c := newLogged(t)
	f := open(t, path)
	var replica copyOf
	replica.follow(t, f)
	c.do("INSERT INTO t VALUES (2)")
	c.do("BEGIN IMMEDIATE")
	if err := f.Lock(10 * time.Millisecond); !errors.Is(err, dbdisk.ErrBusy) {
		t.Fatal(err)
	}
	c.do("COMMIT")
	c.do("BEGIN")
	c.want("SELECT count(*) FROM t", "[[2]]")
	put(t, f, &replica, nil)
	c.want("SELECT count(*) FROM t", "[[2]]")
	other := c.service.connect(path, 0)
	other.want("SELECT count(*) FROM t", "[[1]]")
	other.do("INSERT INTO t VALUES (3)")
	c.do("COMMIT")
	replica.follow(t, f)
	replica.check(t, c)
	if err := c.service.kill(); err != nil { // the next connection reads the log by its checksums
		t.Fatal(err)
	}
	startService(t).connect(path, 0).want("SELECT a FROM t", "[[1], [3]]")
}

// TestPutManyPagesBesideReader fills more than one block of the index.
func TestPutManyPagesBesideReader(t *testing.T) {
	tier.Long(t)
	path, c := newLogged(t, "PRAGMA page_size=512")
	c.do("INSERT INTO t VALUES (randomblob(5000000))")
	f := open(t, path)
	var replica copyOf
	replica.follow(t, f)
	want := c.dump()
	c.do("UPDATE t SET a = zeroblob(length(a))")
	c.do("PRAGMA wal_checkpoint(TRUNCATE)")
	c.do("BEGIN")
	c.do("SELECT count(*) FROM t")
	put(t, f, &replica, nil)
	other := c.service.connect(path, 0)
	if other.want("PRAGMA integrity_check", `[["ok"]]`); other.dump() != want {
		t.Fatal("a new connection does not see what was put")
	}
}

// TestPutChangesThePageSize: open connections follow.
func TestPutChangesThePageSize(t *testing.T) {
	path, c := newLogged(t)
	f := open(t, path)
	var replica copyOf
	replica.follow(t, f)
	older := replica.clone()
	for _, size := range []string{"512", "65536"} {
		c.want("PRAGMA journal_mode=DELETE", `[["delete"]]`)
		c.do("PRAGMA page_size=" + size)
		c.do("VACUUM")
		c.do("PRAGMA journal_mode=WAL")
		c.do("INSERT INTO t VALUES (2)")
		replica.follow(t, f)
		replica.check(t, c)
		put(t, f, older, nil)
		replica = *older.clone()
		c.want("SELECT a FROM t", "[[1]]")
		c.want("PRAGMA integrity_check", `[["ok"]]`)
	}
}

// TestPutIntoEmptyFile: a service has opened a database before there was one. Its connection finds the one that is put.
func TestPutIntoEmptyFile(t *testing.T) {
	path, c := newDatabase(t)
	var replica copyOf
	replica.follow(t, open(t, path))
	early := c.service.connect(path+"-empty", 0)
	early.want("SELECT count(*) FROM sqlite_schema", "[[0]]")
	f := open(t, path+"-empty")
	put(t, f, &replica, nil)
	early.want("SELECT a FROM t", "[[1]]")
	early.do("INSERT INTO t VALUES (2)")
	replica.follow(t, f)
	replica.check(t, early)
}

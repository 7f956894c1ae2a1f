//go:build linux

package dbfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
	"github.com/stead-io/stead/tests/tier"
)

// TestHabits: whatever a service does, every commit is found, and it is undone on demand.
func TestHabits(t *testing.T) {
	tier.Long(t)
	const insert = "INSERT INTO t VALUES (randomblob(5000))"
	const spill = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300) INSERT INTO t SELECT randomblob(1000) FROM n"
	habits := map[string][]string{
		"default":            {insert},
		"truncate":           {"PRAGMA journal_mode=TRUNCATE", insert},
		"persist":            {"PRAGMA journal_mode=PERSIST", insert},
		"memory":             {"PRAGMA journal_mode=MEMORY", insert},
		"off":                {"PRAGMA journal_mode=OFF", insert},
		"exclusive":          {"PRAGMA locking_mode=EXCLUSIVE", insert},
		"log":                {"PRAGMA journal_mode=WAL", insert},
		"exclusive log":      {"PRAGMA locking_mode=EXCLUSIVE", "PRAGMA journal_mode=WAL", insert},
		"exclusive later":    {"PRAGMA journal_mode=WAL", insert, "PRAGMA locking_mode=EXCLUSIVE", insert},
		"log and back":       {"PRAGMA journal_mode=WAL", insert, "PRAGMA journal_mode=DELETE", insert},
		"truncated log":      {"PRAGMA journal_mode=WAL", insert, "PRAGMA wal_checkpoint(TRUNCATE)"},
		"restarted log":      {"PRAGMA journal_mode=WAL", insert, "PRAGMA wal_checkpoint(RESTART)", "PRAGMA user_version=7"},
		"savepoint rollback": {"PRAGMA journal_mode=WAL", "PRAGMA cache_size=5", "BEGIN", "SAVEPOINT s", spill, "UPDATE t SET a = randomblob(1000)", "ROLLBACK TO s", insert, "COMMIT"},
	}
	for name, statements := range habits {
		for _, size := range []string{"small", "large"} {
			t.Run(name+", "+size, func(t *testing.T) {
				path, c := newDatabase(t)
				if size == "large" {
					c.enlarge()
				}
				c.close()
				f, replica := open(t, path), &copyOf{}
				replica.follow(t, f)
				for i := range 4 {
					c = c.service.connect(path, 0)
					for _, sql := range statements {
						c.do(sql)
					}
					if i == 0 {
						replica.follow(t, f)
						replica.check(t, c)
					}
					c.close()
					if i == 2 { // the next look comes after two connections
						continue
					}
					if i == 1 {
						put(t, f, replica, []uint32{})
					}
					replica.follow(t, f)
					c = c.service.connect(path, 0)
					replica.check(t, c)
					c.close()
				}
			})
		}
	}
}

// TestOnlyNamedPagesAreRead: of a large database in WAL mode no more is read than its log names, also across restarts of the log and
// the end of its last connection. The service's checkpoints never wait.
func TestOnlyNamedPagesAreRead(t *testing.T) {
	path, c := newLogged(t)
	c.do("CREATE TABLE filler AS SELECT zeroblob(?)", largeMin)
	c.do("DROP TABLE filler")
	c.do("PRAGMA busy_timeout=0")
	f, replica := open(t, path), &copyOf{}
	replica.follow(t, f)
	f = reopen(t, f)
	expect := func(what string) {
		t.Helper()
		if err := f.follower.follow(); err != nil || f.pending.extent != extentNamed {
			t.Fatalf("%s: all pages would be read (%v)", what, err)
		}
		replica.follow(t, f)
	}
	for _, kind := range []string{"PASSIVE", "FULL", "RESTART", "TRUNCATE"} {
		for range 3 {
			c.do("INSERT INTO t VALUES (2)")
		}
		f.Follow()
		if kind != "TRUNCATE" {
			c.do("CREATE TABLE " + kind + "_table(a)") // it is read after the restart
		}
		if result := c.do("PRAGMA wal_checkpoint(" + kind + ")"); !strings.HasPrefix(result, "[[0, ") {
			t.Fatalf("the checkpoint returns %s", result)
		}
		c.do("INSERT INTO t VALUES (3)")
		expect(kind)
	}
	for range 3 {
		c.do("INSERT INTO t VALUES (4)")
		c.close()
		expect("the last connection has closed")
		c = c.service.connect(path, 0)
	}
	replica.check(t, c)
}

// TestLogOutlivesConnections: a read-only connection closes last, so SQLite keeps the log, and counts commits from 0 each time.
func TestLogOutlivesConnections(t *testing.T) {
	path, c := newLogged(t)
	c.enlarge()
	c.close()
	f, replica := open(t, path), &copyOf{}
	for range 4 {
		replica.follow(t, f)
		reader := c.service.connect("file:"+path+"?mode=ro", 0)
		reader.do("SELECT count(*) FROM t")
		c = c.service.connect(path, 0)
		c.do("INSERT INTO t VALUES (2)")
		c.do("PRAGMA wal_checkpoint(TRUNCATE)")
		c.close()
		reader.close()
	}
	replica.follow(t, f)
	replica.check(t, c.service.connect(path, 0))
}

// TestOpenTransactionIsLeftOut: a transaction that has spilled pages into the database is no change, whether it goes on or has crashed.
func TestOpenTransactionIsLeftOut(t *testing.T) {
	path, c := newDatabase(t, "PRAGMA cache_size=5")
	f, replica := open(t, path), &copyOf{}
	for range 8 {
		c.do("INSERT INTO t VALUES (zeroblob(100000))")
	}
	before := c.dump()
	c.do("BEGIN")
	c.do("UPDATE t SET a = randomblob(120000)")
	replica.follow(t, f)
	if err := c.service.kill(); err != nil {
		t.Fatal(err)
	}
	if replica.follow(t, f) {
		t.Fatal("the crash counts as a change")
	}
	put(t, f, replica, nil)
	if c = startService(t).connect(path, 0); c.dump() != before {
		t.Fatal("the transaction is not undone")
	}
	replica.check(t, c)
}

// TestDamageBesideJournal: the journal of a connection that has crashed does not explain what another program writes.
func TestDamageBesideJournal(t *testing.T) {
	path, c := newDatabase(t, "PRAGMA cache_size=5")
	c.do("CREATE TABLE u(a)")
	f, replica := open(t, path), &copyOf{}
	replica.follow(t, f)
	c.do("BEGIN")
	c.do("INSERT INTO u VALUES (zeroblob(500000))")
	if err := c.service.kill(); err != nil {
		t.Fatal(err)
	}
	replica.follow(t, f)
	if err := os.WriteFile(path, []byte("garbage"), 0); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Changes(patientWait); !errors.Is(err, dbformat.ErrDamaged) {
		t.Fatal(err)
	}
}

// TestFirstTransactionSpills: until it commits, the file has pages but no header. That is no damage.
func TestFirstTransactionSpills(t *testing.T) {
	path, c := newDatabase(t)
	c = c.service.connect(path+"-new", 0)
	c.do("PRAGMA cache_size=5")
	c.do("BEGIN")
	c.do("CREATE TABLE t AS SELECT randomblob(500000)")
	f, replica := open(t, path+"-new"), &copyOf{}
	if changes, err := f.Changes(patientWait); err != nil || changes.PageCount() != 0 {
		t.Fatal(changes, err)
	}
	c.do("COMMIT")
	replica.follow(t, f)
	replica.check(t, c)
}

// TestManyChangesAreOneState: pages that are too many to be kept in memory are read late. If the service has overwritten them by then,
// that is noticed, and the next time it has to wait.
func TestManyChangesAreOneState(t *testing.T) {
	for _, journal := range []string{"DELETE", "WAL"} {
		path, c := newDatabase(t, "PRAGMA journal_mode="+journal, "PRAGMA busy_timeout=0")
		c.do("INSERT INTO t VALUES (randomblob(?))", SmallMax)
		c.do("PRAGMA wal_checkpoint(TRUNCATE)")
		f, replica := open(t, path), &copyOf{}
		for attempt, isRead := 1, false; !isRead; attempt++ {
			changes, err := f.Changes(patientWait)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = c.try("UPDATE t SET a = randomblob(length(a))")
			_, _ = c.try("PRAGMA wal_checkpoint(PASSIVE)")
			err = replica.apply(changes)
			if isRead = err == nil; isRead && attempt > 1 {
				f.Accept(changes)
			} else if !errors.Is(err, dbformat.ErrChanged) || attempt == 3 { // a log that is copied back can restart once more
				t.Fatalf("%s, attempt %d: %v", journal, attempt, err)
			}
		}
		c.do("INSERT INTO t VALUES (2)")
		replica.follow(t, f)
		replica.check(t, c)
	}
}

// TestDamageIsNoChange: bytes that change without SQLite count only if they make a sound database with a new time.
func TestDamageIsNoChange(t *testing.T) {
	f := func(journal, name string, damage func(file *os.File, before os.FileInfo) error) {
		t.Run(journal+", "+name, func(t *testing.T) {
			path, c := newDatabase(t, "PRAGMA journal_mode="+journal)
			c.do("PRAGMA wal_checkpoint(TRUNCATE)")
			old := time.Now().Add(-time.Hour)
			file, err := os.OpenFile(path, os.O_RDWR, 0)
			if err = errors.Join(err, os.Chtimes(path, old, old)); err != nil {
				t.Fatal(err)
			}
			followed, replica := open(t, path), &copyOf{}
			replica.follow(t, followed)
			before, err := file.Stat()
			if err = errors.Join(err, damage(file, before), file.Close()); err != nil {
				t.Fatal(err)
			}
			if _, err := followed.Changes(patientWait); !errors.Is(err, dbformat.ErrDamaged) {
				t.Fatal(err)
			}
			put(t, followed, replica, nil)
			c.want("SELECT a FROM t", "[[1]]")
		})
	}
	garbage := func(at int64) func(*os.File, os.FileInfo) error {
		return func(file *os.File, _ os.FileInfo) error {
			_, err := file.WriteAt([]byte(strings.Repeat("\xa5", 4096)), at)
			return err
		}
	}
	for _, journal := range []string{"DELETE", "WAL"} {
		f(journal, "header", garbage(0))
		f(journal, "page", garbage(4096))
		f(journal, "format", func(file *os.File, _ os.FileInfo) error {
			_, err := file.WriteAt([]byte{3}, dbformat.FormatAt+1)
			return err
		})
		f(journal, "cut", func(file *os.File, _ os.FileInfo) error { return file.Truncate(4096) })
		f(journal, "last byte", func(file *os.File, before os.FileInfo) error { return file.Truncate(before.Size() - 1) })
		f(journal, "empty sector", func(file *os.File, before os.FileInfo) error {
			_, err := file.WriteAt(make([]byte, 512), before.Size()-512)
			return err
		})
		f(journal, "bit", func(file *os.File, before os.FileInfo) error {
			_, err := file.WriteAt([]byte{8}, 8191) // the row's value becomes 0
			return errors.Join(err, os.Chtimes(file.Name(), time.Time{}, before.ModTime()))
		})
	}
}

// TestDeletedLogIsDamage: the commits that only the log had must not be undone on the replicas.
func TestDeletedLogIsDamage(t *testing.T) {
	path, c := newLogged(t)
	f, replica := open(t, path), &copyOf{}
	replica.follow(t, f)
	c.do("INSERT INTO t VALUES (2)")
	replica.follow(t, f)
	if err := errors.Join(c.service.kill(), os.Remove(path+"-wal")); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Changes(patientWait); !errors.Is(err, dbformat.ErrDamaged) {
		t.Fatal(err)
	}
	put(t, f, replica, []uint32{})
	startService(t).connect(path, 0).want("SELECT a FROM t", "[[1], [2]]")
}

// TestCopyBesideLog: a program that overwrites a large database is no checkpoint, although the log has frames.
func TestCopyBesideLog(t *testing.T) {
	path, c := newLogged(t)
	c.do("CREATE TABLE u AS SELECT 'old' AS v")
	c.enlarge()
	f, replica := open(t, path), &copyOf{allowsDoubt: true}
	replica.follow(t, f)
	c.do("INSERT INTO t VALUES (2)")
	c.do("PRAGMA wal_checkpoint(FULL)")
	content, err := os.ReadFile(path)
	if err = errors.Join(err, os.WriteFile(path, bytes.ReplaceAll(content, []byte("old"), []byte("new")), 0)); err != nil {
		t.Fatal(err)
	}
	c.close()
	c = c.service.connect(path, 0)
	c.want("SELECT v FROM u", `[["new"]]`)
	replica.follow(t, f)
	replica.check(t, c)
}

// TestOpenTransactionWithoutJournal is not read, also after another descriptor of the file was closed.
func TestOpenTransactionWithoutJournal(t *testing.T) {
	path, c := newDatabase(t, "PRAGMA journal_mode=MEMORY", "PRAGMA cache_size=5")
	c.do("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200) INSERT INTO t SELECT zeroblob(3000) FROM n")
	f, replica := open(t, path), &copyOf{}
	replica.follow(t, f)
	c.do("BEGIN")
	c.do("UPDATE t SET a = randomblob(length(a))")
	startService(t).connect(path, 0).close()
	if _, err := f.Changes(0); !errors.Is(err, dbdisk.ErrBusy) {
		t.Fatal(err)
	}
	c.do("COMMIT")
	replica.follow(t, f)
	replica.check(t, c)
}

// TestChecksumVFS is refused before a change of the header makes the database unreadable.
func TestChecksumVFS(t *testing.T) {
	page, path := make([]byte, 4096), filepath.Join(t.TempDir(), "x.db")
	err := btree.Empty(len(page)).ReadPage(1, page)
	page[dbformat.ReservedAt] = 8
	sum := wal.Checksum(false, [2]uint32{}, page[:len(page)-8])
	page = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(page[:len(page)-8], sum[0]), sum[1])
	if err = errors.Join(err, os.WriteFile(path, page, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := open(t, path).Changes(0); !errors.Is(err, errChecksumVFS) {
		t.Error(err)
	}
}

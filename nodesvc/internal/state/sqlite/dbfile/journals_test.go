//go:build linux

package dbfile

import (
	"bytes"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/tests/tier"
)

// newJournaled returns a database of 800 kB with free pages, whose journals name its commits.
func newJournaled(t *testing.T, pragmas ...string) *subject {
	s := newSubject(t, "delete", false)
	s.file.activity.FollowsJournals = true
	s.c.do("PRAGMA secure_delete=OFF")
	s.c.do("CREATE TABLE filler AS SELECT zeroblob(?)", 2*journalsMin)
	s.c.do("CREATE TABLE dropped AS SELECT randomblob(200000)")
	s.c.do("DROP TABLE dropped")
	for _, pragma := range pragmas {
		s.c.do(pragma)
	}
	s.cut()
	s.commit()
	s.follow(true)
	return s
}

// cut replicates the changes, and expects a commit.
func (s *subject) cut() {
	s.Helper()
	s.replica.follow(s.T, s.file)
	s.file.AwaitJournal()
}

// follow replicates the changes, and checks that the replicas have every page, also the free ones.
func (s *subject) follow(areNamed bool) {
	s.Helper()
	if _, isAll, _ := s.file.Pending(); isAll == areNamed {
		s.Fatalf("all pages are compared: %v", isAll)
	}
	s.cut()
	s.checkPages()
}

func (s *subject) checkPages() {
	s.Helper()
	content := s.bytes()
	if int64(len(content)) != dbformat.SizeOf(s.replica) {
		s.Fatalf("the file has %d bytes, and the replicas have %d", len(content), dbformat.SizeOf(s.replica))
	}
	for i, page := range s.replica.pages {
		if !pagehash.AreEqual(uint32(i+1), page, content[i*len(page):][:len(page)]) {
			s.Fatalf("the replicas have another page %d", i+1)
		}
	}
}

const (
	insertSmall = "INSERT INTO t VALUES (3)"
	insertLarge = "INSERT INTO t VALUES (randomblob(100000))"
	updateOther = "UPDATE u SET \"randomblob(900)\" = randomblob(900) WHERE rowid = 20"
)

// TestJournalNamesPages: only the pages of a commit are compared if its journal proves that these are all. Either way, none is missed.
func TestJournalNamesPages(t *testing.T) {
	f := func(name string, areNamed bool, statements ...string) {
		t.Run(name, func(t *testing.T) {
			s := newJournaled(t, "PRAGMA cache_size=5")
			for _, sql := range statements {
				if sql == "look" {
					s.file.Follow()
				} else if sql == "cut" {
					s.cut()
				} else {
					s.c.do(sql)
				}
			}
			s.follow(areNamed)
			s.c.do("PRAGMA locking_mode=NORMAL")
			s.c.do("PRAGMA journal_mode=DELETE")
			s.commit()
			s.cut()
			s.commit()
			s.follow(true)
		})
	}
	f("free pages", true, insertLarge)
	f("two commits", false, updateOther, insertSmall)
	if testing.Short() {
		return
	}
	f("new pages", true, "INSERT INTO t VALUES (randomblob(300000))")
	f("free pages that are given back", true, "BEGIN", insertLarge, "DELETE FROM t WHERE length(a) > 9", insertSmall, "COMMIT")
	f("savepoint", true, "BEGIN", "SAVEPOINT s", insertLarge, "ROLLBACK TO s", insertSmall, "COMMIT")
	f("two commits that were seen", true, updateOther, "BEGIN", insertSmall, "look", "COMMIT")
	f("cut in a transaction", true, "BEGIN", insertLarge, "cut", updateOther, "look", "COMMIT")
	f("cut before its writes", true, "BEGIN", insertSmall, "cut", "COMMIT")
	f("commit, then rollback", true, updateOther, "BEGIN", insertSmall, "ROLLBACK")
	f("rollback, then commit", false, "BEGIN", "CREATE TABLE v(a)", "ROLLBACK", updateOther)
	f("rollback of written pages", false, "BEGIN", insertLarge, "ROLLBACK")
	f("the same with syncs", false, "PRAGMA synchronous=FULL", "BEGIN", insertLarge, "cut", insertLarge, "ROLLBACK")
	f("vacuum", false, "VACUUM")
	f("incremental vacuum", false, "DROP TABLE long", "cut", "PRAGMA incremental_vacuum")
	f("log", false, "PRAGMA journal_mode=WAL", updateOther, "PRAGMA wal_checkpoint(TRUNCATE)")
	for _, mode := range []string{"TRUNCATE", "PERSIST", "MEMORY", "OFF"} {
		f(mode, false, "PRAGMA journal_mode="+mode, updateOther, "look", insertSmall)
		f(mode+" before", false, "PRAGMA journal_mode="+mode, updateOther, "PRAGMA journal_mode=DELETE", insertSmall)
		f(mode+" after", false, insertSmall, "PRAGMA journal_mode="+mode, updateOther)
	}
	f("exclusive", false, "PRAGMA locking_mode=EXCLUSIVE", insertSmall, updateOther)
	f("exclusive before", false, "PRAGMA locking_mode=EXCLUSIVE", updateOther, "PRAGMA locking_mode=NORMAL", insertLarge)
	f("exclusive around a cut", false, "PRAGMA locking_mode=EXCLUSIVE", insertSmall, "cut", updateOther, "PRAGMA locking_mode=NORMAL", insertLarge)
}

// TestJournalOfPreallocatedFile: SQLite writes no record for a page beyond the size in the header, although the file has it.
func TestJournalOfPreallocatedFile(t *testing.T) {
	s := newJournaled(t)
	s.c.do("VACUUM")
	s.c.close()
	if err := os.Truncate(s.path, int64(len(s.bytes()))+128<<10); err != nil {
		t.Fatal(err)
	}
	s.c = s.c.service.connect(s.path, 0)
	s.commit()
	s.cut()
	s.c.do(insertLarge)
	s.follow(true)
}

// TestHotJournal: a transaction that a crash has interrupted is no change, and neither is its rollback.
func TestHotJournal(t *testing.T) {
	tier.Long(t)
	s := newJournaled(t, "PRAGMA cache_size=5")
	before := s.c.dump()
	s.c.do("BEGIN")
	s.c.do(updateOther)
	s.c.do(insertLarge)
	s.cut()
	if err := s.c.service.kill(); err != nil {
		t.Fatal(err)
	}
	s.cut()
	s.c = startService(t).connect(s.path, 0)
	if s.c.dump() != before {
		t.Fatal("the transaction is not undone")
	}
	s.commit()
	s.follow(false)
}

// TestJournalShowsDamage: the sidecar need not compare all pages before a commit, because the journal has those that the commit hides.
func TestJournalShowsDamage(t *testing.T) {
	for verdict, row := range map[string]string{"damage": "row 20=9000", "doubt": "row 20=2345"} {
		s := newJournaled(t)
		s.rot(replace("row 20=1000", row))
		s.file.comparer.comparedAt = time.Now().Add(-time.Hour)
		if s.file.Recheck() {
			t.Error("all pages are compared before a commit")
		}
		s.c.close()
		s.c = s.c.service.connect(s.path, 0)
		s.commit()
		s.cut()
		if !bytes.Contains(bytes.Join(s.replica.pages, nil), []byte("row 20=1000")) {
			t.Fatal("a commit to another table has replicated the damage")
		}
		s.c.do(updateOther)
		s.want(verdict, true)
	}
}

// TestCommitBeforeOpenTransaction is replicated, although no event separates the two.
func TestCommitBeforeOpenTransaction(t *testing.T) {
	s := newJournaled(t, "PRAGMA cache_size=5")
	s.c.do("PRAGMA locking_mode=EXCLUSIVE")
	for rows := range 3 {
		s.c.do("INSERT INTO t VALUES (?)", fmt.Sprint("commit ", rows))
		s.c.do("BEGIN")
		s.c.do(updateOther)
		s.cut()
		if !bytes.Contains(bytes.Join(s.replica.pages, nil), fmt.Append(nil, "commit ", rows)) {
			t.Fatal("the replicas lack commit", rows)
		}
		s.c.do("ROLLBACK")
	}
}

// TestNoJournalIsAwaited after a Tidy, after the program has deleted one, or beside a database that cannot be written.
func TestNoJournalIsAwaited(t *testing.T) {
	tier.Long(t)
	f := func(name string, end func(s *subject) error) {
		t.Run(name, func(t *testing.T) {
			s := newJournaled(t)
			if !s.file.activity.HasAwaitedJournal() {
				t.Fatal("no journal is awaited")
			}
			if err := end(s); err != nil {
				t.Fatal(err)
			}
			s.cut()
			if _, err := os.Lstat(s.path + dbpath.JournalSuffix); err == nil || s.file.activity.HasAwaitedJournal() {
				t.Error("the journal is there")
			}
		})
	}
	f("tidy", func(s *subject) error { s.c.close(); return s.file.Tidy() })
	f("deletion", func(s *subject) error { return os.Remove(s.path + dbpath.JournalSuffix) })
	f("read-only", func(s *subject) error { s.commit(); return os.Chmod(s.path, 0o444) })
}

//go:build linux

package dbfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
	"github.com/stead-io/stead/tests/tier"
)

// subject is a followed database whose replicas are current.
type subject struct {
	*testing.T
	path, journal string
	c             connection
	file          *File
	replica       *copyOf
	isDisk        bool // events are dropped
}

// journalModes are the ways to commit. "wal, closed" has a connection for each write.
var journalModes = []string{"delete", "truncate", "persist", "memory", "off", "wal", "wal, closed"}

func newSubject(t *testing.T, journal string, isLarge bool) *subject {
	s := &subject{T: t, journal: journal, replica: &copyOf{}}
	s.path, s.c = newDatabase(t, "PRAGMA synchronous=OFF", "PRAGMA auto_vacuum=INCREMENTAL", "PRAGMA journal_mode="+strings.TrimSuffix(journal, ", closed"))
	s.c.do("CREATE TABLE u AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 40) SELECT 'row ' || i || '=1000', randomblob(900) FROM n")
	s.c.do("CREATE TABLE long AS SELECT printf('%.9000c', 'x') || 'in the chain' || printf('%.9000c', 'x') AS v")
	if isLarge {
		s.c.enlarge()
	}
	s.c.do("PRAGMA wal_checkpoint(TRUNCATE)")
	s.file = openKnown(t, s.path, watchThrough(t, s.path, func(a *Activity, suffix string, op dirwatch.Op) {
		if !s.isDisk {
			a.Note(suffix, op)
		}
	}), Mark{})
	s.replica.follow(t, s.file)
	s.commit()
	s.replica.follow(t, s.file)
	return s
}

// commit adds a row to table t, and has it in the database itself afterwards.
func (s *subject) commit() {
	if s.journal == "wal, closed" {
		s.c.close()
		s.c = s.c.service.connect(s.path, 0)
	}
	s.c.do("INSERT INTO t VALUES (2)")
	s.c.do("PRAGMA wal_checkpoint(FULL)")
	if s.journal == "wal, closed" {
		s.c.close()
		s.c = s.c.service.connect(s.path, 0)
	}
}

func (s *subject) bytes() []byte {
	content, err := os.ReadFile(s.path)
	if err != nil {
		s.Fatal(err)
	}
	return content
}

// overwrite writes the file as a program does, with a time unless that is zero.
func (s *subject) overwrite(content []byte, written time.Time) {
	if err := errors.Join(os.WriteFile(s.path, content, 0), os.Chtimes(s.path, time.Time{}, written)); err != nil {
		s.Fatal(err)
	}
}

// rot changes the file as a disk does.
func (s *subject) rot(change func(content []byte) []byte) {
	info, err := os.Stat(s.path)
	if err != nil {
		s.Fatal(err)
	}
	s.file.activity.drain()
	s.isDisk = true
	s.overwrite(change(s.bytes()), info.ModTime())
	s.file.activity.drain()
	s.isDisk = false
}

// want checks what becomes of the changes: "write", "doubt" or "damage".
func (s *subject) want(verdict string, isRequested bool) {
	s.Helper()
	changes, err := s.file.Changes(patientWait)
	got, doubt := "write", ""
	if err == nil {
		doubt, err = s.replica.judge(changes, isRequested)
	}
	if errors.Is(err, dbformat.ErrDamaged) {
		got = "damage"
	} else if err != nil {
		s.Fatal(err)
	} else if doubt != "" {
		got = "doubt"
	}
	if got != verdict {
		s.Fatalf("%s (%q, %v), want %s", got, doubt, err, verdict)
	}
}

func zeroPageWith(text string) func([]byte) []byte {
	return func(content []byte) []byte {
		at := bytes.Index(content, []byte(text)) / 4096 * 4096
		clear(content[at : at+4096])
		return content
	}
}

func replace(old, new string) func([]byte) []byte {
	return func(content []byte) []byte { return bytes.Replace(content, []byte(old), []byte(new), 1) }
}

// TestCommitDoesNotExplainDamage: a write to another table does not take a page along that does not fit into the database.
func TestCommitDoesNotExplainDamage(t *testing.T) {
	tier.Long(t)
	damages := map[string]func([]byte) []byte{
		"leaf":        zeroPageWith("row 20="),
		"overflow":    zeroPageWith("in the chain"),
		"pointer map": func(content []byte) []byte { clear(content[4096:8192]); return content },
		"cell count": func(content []byte) []byte {
			content[bytes.Index(content, []byte("row 20="))/4096*4096+4]--
			return content
		},
	}
	for _, journal := range journalModes {
		for name, damage := range damages {
			t.Run(journal+", "+name, func(t *testing.T) {
				s := newSubject(t, journal, name == "leaf" && journal != "wal")
				s.rot(damage)
				s.commit()
				s.want("damage", true)
			})
		}
	}
}

// TestLogNamesAllWrites: beside a log that was read to its end, a sound page that differs is no usual write.
func TestLogNamesAllWrites(t *testing.T) {
	for verdict, row := range map[string]string{"damage": "row 20=9000", "doubt": "row 20=2345"} {
		s := newSubject(t, "wal", false)
		s.rot(replace("row 20=1000", row))
		s.commit()
		s.want(verdict, true)
	}
}

// TestAuditedBit: a single bit is no write that the capture has missed.
func TestAuditedBit(t *testing.T) {
	tier.Long(t)
	for _, journal := range journalModes {
		for verdict, row := range map[string]string{"damage": "row 20=9000", "write": "row 20=2345"} {
			s := newSubject(t, journal, false)
			s.rot(replace("row 20=1000", row))
			s.file.Distrust()
			s.want(verdict, true)
		}
	}
}

// TestWriteOfOneBit is one, in every mode.
func TestWriteOfOneBit(t *testing.T) {
	for _, journal := range journalModes {
		s := newSubject(t, journal, false)
		for _, value := range []int{4, 5, 4, 5} {
			s.c.do("UPDATE t SET a = ? WHERE rowid = 1", value)
			if s.c.do("PRAGMA wal_checkpoint(TRUNCATE)"); journal == "wal, closed" {
				s.c.close()
				s.c = s.c.service.connect(s.path, 0)
			}
			s.replica.follow(t, s.file)
		}
		s.replica.check(t, s.c)
	}
}

// TestRollbackIntoFreePages changes the file, and is no damage in any mode that can roll back.
func TestRollbackIntoFreePages(t *testing.T) {
	for _, journal := range []string{"delete", "truncate", "persist", "memory", "wal"} {
		s := newSubject(t, journal, false)
		s.c.do("DELETE FROM u")
		s.replica.follow(t, s.file)
		s.c.do("PRAGMA cache_size=2")
		s.c.do("BEGIN")
		s.c.do("INSERT INTO u WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 30) SELECT i, randomblob(900) FROM n")
		s.c.do("ROLLBACK")
		s.replica.follow(t, s.file)
		s.replica.check(t, s.c)
	}
}

// TestOlderCopy loses, unless a request may have put it there.
func TestOlderCopy(t *testing.T) {
	tier.Long(t)
	for _, journal := range journalModes {
		for isRequested, verdict := range map[bool]string{false: "damage", true: "doubt"} {
			t.Run(fmt.Sprint(journal, ", ", isRequested), func(t *testing.T) {
				s := newSubject(t, journal, false)
				older := s.bytes()
				s.commit()
				s.c.do("PRAGMA wal_checkpoint(TRUNCATE)")
				s.replica.follow(t, s.file)
				s.overwrite(older, time.Time{})
				s.want(verdict, isRequested)
			})
		}
	}
}

// TestCommitOnLostWrites: the disk has gone back, and the next commit does not hide that.
func TestCommitOnLostWrites(t *testing.T) {
	s := newSubject(t, "delete", false)
	older := s.bytes()
	for range 3 {
		s.commit()
	}
	s.replica.follow(t, s.file)
	s.rot(func([]byte) []byte { return older })
	s.commit()
	s.want("damage", true)
}

// TestEarlierDamageAllowsWrites: a page that the replicas have already is no reason to refuse the writes to other tables.
func TestEarlierDamageAllowsWrites(t *testing.T) {
	s := newSubject(t, "delete", false)
	s.replica.pages[bytes.Index(s.bytes(), []byte("row 20="))/4096] = make([]byte, 4096)
	put(t, s.file, s.replica, nil)
	s.commit()
	s.want("write", true)
}

// TestRecheck finds a bit before a commit hides it, unless a log will name the pages of that commit.
func TestRecheck(t *testing.T) {
	for _, journal := range journalModes {
		s := newSubject(t, journal, false)
		s.rot(replace("row 20=1000", "row 20=9000"))
		if s.file.comparer.comparedAt = time.Now().Add(time.Hour); s.file.Recheck() {
			t.Error(journal, "is compared although it has not rested")
		}
		if s.file.comparer.comparedAt = time.Now().Add(-50 * time.Millisecond); s.file.Recheck() != (journal != "wal") {
			t.Error(journal, "is compared, or is not")
		} else if journal != "wal" {
			s.want("damage", false)
		}
	}
}

// TestDamagedIndex: connections would not find the commits in the log.
func TestDamagedIndex(t *testing.T) {
	s := newSubject(t, "wal", false)
	s.c.do("INSERT INTO t VALUES (3)")
	s.replica.follow(t, s.file)
	if err := s.file.CheckIndex(); err != nil {
		t.Fatal(err)
	}
	rows := s.c.do("SELECT a FROM t")
	clear(mapFile(t, s.path+dbpath.IndexSuffix, wal.IndexBlockSize)[4*wal.BlockFrames:])
	if err := s.file.CheckIndex(); !errors.Is(err, dbformat.ErrDamaged) {
		t.Fatal(err)
	}
	s.c.do("INSERT INTO t VALUES (4)")
	s.want("damage", true)
	put(t, s.file, s.replica, nil)
	s.c.want("SELECT a FROM t", rows)
}

// TestOlderLogIsNoCommit: a log from a backup appears beside a database that no connection has open.
func TestOlderLogIsNoCommit(t *testing.T) {
	tier.Long(t)
	f := func(name, verdict string, isRequested bool, bring func(s *subject, log, index []byte) error) {
		t.Run(name, func(t *testing.T) {
			s := newSubject(t, "wal", false)
			s.c.do("INSERT INTO t VALUES (3)")
			log, logErr := os.ReadFile(s.path + dbpath.LogSuffix)
			index, indexErr := os.ReadFile(s.path + dbpath.IndexSuffix)
			s.c.do("INSERT INTO t VALUES (4)")
			s.c.close()
			s.replica.follow(t, s.file)
			if err := errors.Join(logErr, indexErr, bring(s, log, index)); err != nil {
				t.Fatal(err)
			}
			s.want(verdict, isRequested)
		})
	}
	copyLog := func(s *subject, log, _ []byte) error { return os.WriteFile(s.path+dbpath.LogSuffix, log, 0o600) }
	f("copied", "damage", false, copyLog)
	f("copied in a request", "doubt", true, copyLog)
	f("with its index", "damage", false, func(s *subject, log, index []byte) error {
		return errors.Join(os.WriteFile(s.path+dbpath.IndexSuffix, index, 0o600), copyLog(s, log, nil))
	})
	f("with its database", "damage", false, func(s *subject, log, _ []byte) error {
		return errors.Join(os.WriteFile(s.path, s.bytes(), 0o600), copyLog(s, log, nil))
	})
	f("moved", "damage", false, func(s *subject, log, _ []byte) error {
		return errors.Join(os.WriteFile(s.path+".next", log, 0o600), os.Rename(s.path+".next", s.path+dbpath.LogSuffix))
	})
	f("copied back by a connection", "damage", false, func(s *subject, log, _ []byte) error {
		err, reader := copyLog(s, log, nil), s.c.service.connect(s.path, 0)
		reader.do("SELECT count(*) FROM t")
		reader.close()
		return err
	})
	for _, closes := range []bool{false, true} {
		f(fmt.Sprint("a connection without an index, closed: ", closes), "write", false, func(s *subject, _, _ []byte) error {
			writer := s.c.service.connect(s.path, 0)
			writer.do("PRAGMA locking_mode=EXCLUSIVE")
			if writer.do("INSERT INTO t VALUES (5)"); closes {
				writer.close()
			}
			return nil
		})
	}
}

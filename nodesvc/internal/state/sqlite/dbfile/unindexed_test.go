//go:build linux

package dbfile

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// unindexed is a followed database in WAL mode, whose connection has the index in its own memory.
type unindexed struct {
	t       *testing.T
	path    string
	c       connection
	file    *File
	replica *copyOf
}

func newUnindexed(t *testing.T) *unindexed { return newWithLocking(t, "EXCLUSIVE") }

// newWithLocking also makes such a database with an index, if the locking mode is NORMAL.
func newWithLocking(t *testing.T, mode string) *unindexed {
	u := &unindexed{t: t, replica: &copyOf{}}
	u.path, u.c = newLogged(t, "PRAGMA synchronous=OFF", "PRAGMA locking_mode="+mode, "PRAGMA cache_size=5")
	u.c.createRows()
	u.c.enlarge()
	u.c.do("INSERT INTO t VALUES (2)")
	u.file = open(t, u.path)
	u.expectReplicated()
	return u
}

// commitUnsummed commits a row after it has rolled back a savepoint that has overwritten its own frames. The commit's frame gets no checksum.
func (u *unindexed) commitUnsummed() {
	u.commitAfterSavepoint("INSERT INTO r(version, pad) SELECT 3, pad FROM r LIMIT 20", "UPDATE r SET version = 4 WHERE id > 50")
}

// commitPartlyUnsummed is commitUnsummed with a commit whose later frames get checksums.
func (u *unindexed) commitPartlyUnsummed() {
	u.commitAfterSavepoint("UPDATE r SET version = 3", "UPDATE r SET version = 4 WHERE id > 10")
}

func (u *unindexed) commitAfterSavepoint(write, overwrite string) {
	for _, sql := range []string{"BEGIN", "SAVEPOINT s", write, overwrite, "ROLLBACK TO s", "INSERT INTO t VALUES (3)", "COMMIT"} {
		u.c.do(sql)
	}
	ageLog(u.t, u.path)
}

func (u *unindexed) expectReplicated() {
	u.t.Helper()
	ageLog(u.t, u.path)
	if _, err := u.file.Changes(0); err != nil {
		u.t.Fatal(err)
	}
	u.replica.follow(u.t, u.file)
	u.replica.check(u.t, u.c)
}

// needOldSQLite skips the test if SQLite gives each commit its checksums.
func (u *unindexed) needOldSQLite() {
	u.commitUnsummed()
	u.expectReplicated()
	if _, frames := u.file.Unsummed(); frames == 0 {
		u.t.Skip("Python's SQLite writes no unsummed commits")
	}
}

// TestUnsummedCommitsAreReplicated, and so are those after them. After a restart of the log, their frames do not count again.
func TestUnsummedCommitsAreReplicated(t *testing.T) {
	u := newUnindexed(t)
	for _, commit := range []func(){u.commitUnsummed, u.commitPartlyUnsummed} {
		commit()
		u.expectReplicated()
		u.file = reopen(t, u.file)
		for range 2 {
			u.c.do("INSERT INTO t VALUES (4)")
			u.expectReplicated()
		}
	}
	u.c.do("PRAGMA wal_checkpoint(PASSIVE)")
	for range 12 {
		u.c.do("INSERT INTO t VALUES (5)")
		u.expectReplicated()
	}
	u.commitUnsummed()
	u.c.close()
	u.c = u.c.service.connect(u.path, 0)
	u.expectReplicated()
}

// TestDoubtfulCommitIsBusy: nothing in the log says whether its first commit is from before its restart. The next commit does.
func TestDoubtfulCommitIsBusy(t *testing.T) {
	u := newUnindexed(t)
	u.needOldSQLite()
	u.c.do("PRAGMA wal_checkpoint(TRUNCATE)")
	u.c.do("PRAGMA journal_size_limit=0") // it cuts off the frames that have the log's salt
	u.commitUnsummed()
	if _, err := u.file.Changes(0); !errors.Is(err, dbdisk.ErrBusy) {
		t.Fatalf("the error is %v", err)
	}
	u.c.do("INSERT INTO t VALUES (4)")
	u.expectReplicated()
}

// TestLatePageIsCorrected: a connection has paused between the header and the page of an unsummed commit.
func TestLatePageIsCorrected(t *testing.T) {
	const pageSize = 4096
	u := newUnindexed(t)
	u.needOldSQLite()
	u.commitUnsummed()
	cursor := u.file.logs.frames
	candidates, err := cursor.Candidates(u.file.logs.log)
	if err != nil || len(candidates) != 1 || candidates[0].IsWhole {
		t.Fatal(candidates, err)
	}
	at := int(cursor.Offset(candidates[0].Number)) + wal.FrameHeaderSize
	page := mapFile(t, u.path+dbpath.LogSuffix, at+pageSize)[at:] // the mapping delays the event of the file's close
	whole := bytes.Clone(page)
	page[pageSize-1]++
	ageLog(t, u.path)
	u.replica.follow(t, u.file)
	copy(page, whole)
	u.expectReplicated()
}

// TestUnreadCommitOfKilledConnectionIsDamage: the service may have responded, so the request has to fail.
func TestUnreadCommitOfKilledConnectionIsDamage(t *testing.T) {
	u := newUnindexed(t)
	u.needOldSQLite()
	u.commitUnsummed()
	if err := u.c.service.kill(); err != nil {
		t.Fatal(err)
	}
	if _, err := u.file.Changes(0); !errors.Is(err, errLostCommits) {
		t.Fatalf("the error is %v", err)
	}
	put(t, u.file, u.replica, []uint32{})
	u.c = startService(t).connect(u.path, 0)
	u.expectReplicated()
}

// TestTidyKeepsUnsummedCommits of a killed connection.
func TestTidyKeepsUnsummedCommits(t *testing.T) {
	u := newUnindexed(t)
	u.commitUnsummed()
	u.expectReplicated()
	before := u.c.dump()
	if err := errors.Join(u.c.service.kill(), u.file.Tidy()); err != nil {
		t.Fatal(err)
	}
	u.c = startService(t).connect(u.path, 0)
	if u.expectReplicated(); u.c.dump() != before {
		t.Error("a commit is lost")
	}
}

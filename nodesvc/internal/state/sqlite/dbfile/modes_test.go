//go:build linux

package dbfile

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
	"github.com/stead-io/stead/tests/tier"
)

// TestRandomSavepoints has one connection with a small cache commit random transactions, in each locking and journal mode. After each
// commit the replica is what the connection sees, or Changes fails. It may only fail where the files cannot show the commit.
func TestRandomSavepoints(t *testing.T) {
	const exclusive = "locking_mode=EXCLUSIVE "
	f := func(options, pragmas string, commits int) {
		t.Run(strings.TrimSpace(options+" "+pragmas), func(t *testing.T) {
			seed := *seedFlag
			if seed == 0 {
				seed = rand.Uint64()
			}
			t.Logf("seed %d", seed)
			r := newSavepointRun(t, seed, options, pragmas)
			for range tier.Size(commits, 5*commits) {
				r.step()
			}
			t.Logf("%d looks have failed", r.failures)
		})
	}
	f("", exclusive+"journal_mode=WAL", 40)
	f("", exclusive+"journal_mode=WAL wal_autocheckpoint=30", 20)
	f("", exclusive+"journal_mode=WAL journal_size_limit=0", 10)
	f("psow=0", exclusive+"journal_mode=WAL synchronous=FULL", 3)
	f("vfs=unix-none", exclusive+"journal_mode=WAL", 10)
	f("", "journal_mode=WAL schema_version "+exclusive, 5)
	f("", "journal_mode=WAL", 5)
	for _, journal := range []string{"DELETE", "PERSIST", "MEMORY", "OFF"} {
		f("", "journal_mode="+journal, 3)
		f("nolock=1", "journal_mode="+journal, 3)
		f("", exclusive+"journal_mode="+journal, 3)
	}
}

type savepointRun struct {
	t        *testing.T
	random   *rand.Rand
	pragmas  string
	path     string
	c        connection
	file     *File
	replica  *copyOf
	failures int
}

func newSavepointRun(t *testing.T, seed uint64, options, pragmas string) *savepointRun {
	r := &savepointRun{t: t, random: rand.New(rand.NewPCG(seed, 0)), pragmas: pragmas, path: filepath.Join(t.TempDir(), "x.db"), replica: &copyOf{}}
	r.c = startService(t).connect("file:"+r.path+"?"+options, 0)
	for pragma := range strings.FieldsSeq("synchronous=OFF page_size=512 cache_size=5 " + pragmas) {
		r.c.do("PRAGMA " + pragma)
	}
	r.c.createRows()
	if r.random.IntN(2) == 0 {
		r.c.enlarge()
	}
	r.file = open(t, r.path)
	r.look()
	return r
}

// createRows makes the table r, with a page for each of its rows.
func (c connection) createRows() {
	c.do("CREATE TABLE r(id INTEGER PRIMARY KEY, version, pad)")
	c.do("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 40) " +
		"INSERT INTO r SELECT i, 2, zeroblob((SELECT page_size FROM pragma_page_size) * 3 / 4) FROM n")
}

func (r *savepointRun) step() {
	for range 1 + r.random.IntN(4)/3 {
		r.transact("COMMIT")
		switch r.random.IntN(12) {
		case 0, 1:
			r.c.do("PRAGMA wal_checkpoint(PASSIVE)")
		case 2:
			r.c.do("PRAGMA wal_checkpoint(TRUNCATE)")
		case 3:
			if r.canRollBack() {
				r.transact("ROLLBACK")
			}
		}
	}
	if r.look() && r.random.IntN(10) == 0 {
		r.file = reopen(r.t, r.file)
	}
}

func (r *savepointRun) canRollBack() bool { return !strings.Contains(r.pragmas, "journal_mode=OFF") }

func (r *savepointRun) transact(end string) {
	r.c.do("BEGIN")
	for savepoints := r.random.IntN(3); savepoints > 0 && r.canRollBack(); savepoints-- {
		if r.random.IntN(3) == 0 {
			r.write()
		}
		r.c.do("SAVEPOINT s")
		for range 1 + r.random.IntN(2) {
			r.spill()
		}
		if r.random.IntN(5) > 0 {
			r.c.do("ROLLBACK TO s")
		} else {
			r.c.do("DELETE FROM r WHERE version > 4")
		}
	}
	r.write()
	r.c.do(end)
}

// spill writes some pages twice. A rollback writes old pages once more, and drops new ones.
func (r *savepointRun) spill() {
	if r.random.IntN(3) == 0 {
		r.update(40)
		r.update(30)
		return
	}
	r.c.do("INSERT INTO r(version, pad) SELECT 5, pad FROM r LIMIT ?", 15+r.random.IntN(30))
	r.c.do("UPDATE r SET version = 6 WHERE id > (SELECT max(id) - 12 FROM r)")
}

func (r *savepointRun) write() {
	if r.random.IntN(5) == 0 {
		r.c.do("INSERT INTO r(version, pad) VALUES (2, zeroblob(?))", r.random.IntN(2000))
	}
	r.update([]int{1, 1, 3, 30}[r.random.IntN(4)])
}

// update has few values, so that the log often gets the bytes that it has had before.
func (r *savepointRun) update(rows int) {
	first := 1 + r.random.IntN(3)*5
	r.c.do("UPDATE r SET version = 2 + (version + 1) % 3 WHERE id >= ? AND id < ?", first, first+rows)
}

// look reports whether the replica has got the commits.
func (r *savepointRun) look() bool {
	r.t.Helper()
	ageLog(r.t, r.path)
	_, err := r.file.Changes(0)
	isExclusive := strings.Contains(r.pragmas, "EXCLUSIVE")
	hasNoJournal := strings.Contains(r.pragmas, "MEMORY") || !r.canRollBack()
	if errors.Is(err, dbdisk.ErrBusy) && isExclusive && (hasNoJournal || r.hasDoubtfulEnding()) {
		r.failures++
		return false
	} else if err != nil {
		r.t.Fatal(err)
	}
	r.replica.follow(r.t, r.file)
	r.replica.check(r.t, r.c)
	return true
}

// hasDoubtfulEnding reports whether the log has an unsummed commit that may be left from before its restart. Without an index, the census
// has those. With one, they follow the frames that the index has.
func (r *savepointRun) hasDoubtfulEnding() bool {
	endings := r.file.activity.census.endings
	if logs := &r.file.logs; logs.header.IsValid() {
		var err error
		if endings, err = logs.frames.Endings(logs.log); err != nil {
			r.t.Fatal(err)
		}
	}
	return slices.ContainsFunc(endings, func(e wal.Ending) bool { return e.Header.Salt() == [8]byte{} })
}

// ageLog saves a test the pageWait.
func ageLog(t *testing.T, path string) {
	t.Helper()
	if err := os.Chtimes(path+dbpath.LogSuffix, time.Time{}, time.Now().Add(-pageWait)); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
}

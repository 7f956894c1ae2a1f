//go:build linux

package dbfile

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/tests/tier"
)

var seedFlag = flag.Uint64("seed", 0, "of the random tests; 0 is a random one")

// TestRandomTransactions has several connections of two services do random things, while the file is followed, tidied
// and put back to older states. Replicas always are what the connections see.
func TestRandomTransactions(t *testing.T) {
	kinds := []randomKind{
		{512, "WAL", false}, {1024, "DELETE", false}, {4096, "WAL", true}, {4096, "DELETE", true}, {4096, "PERSIST", true}, {65536, "WAL", false},
	}
	for _, kind := range kinds {
		t.Run(fmt.Sprint(kind), func(t *testing.T) {
			seed := *seedFlag
			if seed == 0 {
				seed = rand.Uint64()
			}
			t.Logf("seed %d", seed)
			r := newRandomRun(t, seed, kind)
			for range tier.Size(15, 150) {
				r.step()
			}
			r.check()
		})
	}
}

type randomKind struct {
	pageSize int
	journal  string
	isLarge  bool // so only the pages are read that the log names
}

type randomRun struct {
	kind        randomKind
	t           *testing.T
	random      *rand.Rand
	path        string
	services    []*service
	connections []connection
	file        *File
	replica     *copyOf
	older       []olderState
}

type olderState struct {
	content *copyOf
	dump    string
}

func newRandomRun(t *testing.T, seed uint64, kind randomKind) *randomRun {
	r := &randomRun{kind: kind, t: t, random: rand.New(rand.NewPCG(seed, 0)), path: filepath.Join(t.TempDir(), "x.db"), replica: &copyOf{}}
	r.services = []*service{startService(t), startService(t)}
	r.connect()
	r.connections[0].do(fmt.Sprintf("PRAGMA page_size=%d", kind.pageSize))
	r.connections[0].do("PRAGMA journal_mode=" + kind.journal)
	r.connections[0].do("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
	r.connections[0].do("CREATE INDEX i ON t(a)")
	if kind.isLarge {
		r.connections[0].enlarge()
	}
	r.file = open(t, r.path)
	if kind.isLarge && kind.journal == "DELETE" {
		r.connections[0].do("CREATE TABLE ballast AS SELECT zeroblob(?)", 4*journalsMin)
		r.file.activity.FollowsJournals = true
	}
	return r
}

func (r *randomRun) connect() {
	r.connections = append(r.connections, r.services[r.random.IntN(2)].connect(r.path, 0))
}

// step does something in the services or to the file.
func (r *randomRun) step() {
	if len(r.connections) == 0 {
		r.connect()
	}
	at := r.random.IntN(len(r.connections))
	c := r.connections[at]
	switch r.random.IntN(21) {
	case 0:
		if len(r.connections) < 5 {
			r.connect()
		}
	case 1:
		c.close()
		r.connections = append(r.connections[:at], r.connections[at+1:]...)
	case 2:
		r.replica.follow(r.t, r.file)
	case 3:
		r.readWithoutAccept()
	case 4:
		r.check()
	case 5:
		if err := r.file.Tidy(); err != nil {
			r.t.Fatal(err)
		}
	case 6:
		r.putOlder()
	case 7:
		r.file.Follow()
	case 8:
		r.reopen()
	case 9:
		r.crash(c.service)
	case 10:
		r.emptyLog()
	default:
		r.run(c)
	}
}

// emptyLog does nothing while a transaction is in the way.
func (r *randomRun) emptyLog() {
	err := r.file.Lock(0)
	if err == nil {
		err = r.file.EmptyLog()
		r.file.Unlock()
	}
	if err != nil && !errors.Is(err, dbdisk.ErrBusy) {
		r.t.Fatal(err)
	}
}

// reopen closes the file as if it were idle, and opens it again.
func (r *randomRun) reopen() {
	r.replica.follow(r.t, r.file)
	r.file = reopen(r.t, r.file)
}

// crash kills a service, in whatever transactions its connections are, and starts another one.
func (r *randomRun) crash(s *service) {
	if err := s.kill(); err != nil {
		r.t.Fatal(err)
	}
	r.connections = slices.DeleteFunc(r.connections, func(c connection) bool { return c.service == s })
	r.services[slices.Index(r.services, s)] = startService(r.t)
}

// run has a connection do something. Another one may have locked the database.
func (r *randomRun) run(c connection) {
	insert := fmt.Sprintf("INSERT INTO t(a) VALUES (randomblob(%d))", 1<<r.random.IntN(17))
	for _, sql := range [][]string{
		{insert},
		{insert, insert, insert},
		{"BEGIN IMMEDIATE", insert, insert, "COMMIT"},
		{"BEGIN IMMEDIATE", insert, "ROLLBACK"},
		{"BEGIN", "SELECT count(*) FROM t"}, // stays open
		{"COMMIT"},
		{"DELETE FROM t WHERE id % 3 = 1"},
		{"UPDATE t SET a = randomblob(length(a) / 2) WHERE id % 5 = 1"},
		{"DROP TABLE IF EXISTS u", "CREATE TABLE u AS SELECT * FROM t"},
		{map[bool]string{false: "VACUUM", true: "PRAGMA wal_autocheckpoint=5"}[r.kind.isLarge]},
		{"PRAGMA cache_size=5", "BEGIN IMMEDIATE", "UPDATE t SET a = randomblob(length(a))"}, // spills, and stays open
		{"PRAGMA journal_size_limit=10000"},
		{"PRAGMA wal_checkpoint(" + []string{"PASSIVE", "FULL", "RESTART", "TRUNCATE"}[r.random.IntN(4)] + ")"},
		{"PRAGMA mmap_size=100000000"},
		{"PRAGMA synchronous=OFF"},
	}[r.random.IntN(15)] {
		if _, err := c.try(sql); err != nil {
			return
		}
		if r.file.activity.FollowsJournals && r.random.IntN(4) > 0 { // otherwise most journals are missed
			r.replica.follow(r.t, r.file)
			r.file.AwaitJournal()
		}
	}
}

// readWithoutAccept reads changes that come again, as if they could not be replicated.
func (r *randomRun) readWithoutAccept() {
	changes, err := r.file.Changes(patientWait)
	if err != nil {
		r.t.Fatal(err)
	}
	if changes == nil {
		return
	}
	if err := (&copyOf{}).apply(changes); err != nil && !errors.Is(err, dbformat.ErrChanged) {
		r.t.Fatal(err)
	}
}

// differing returns the pages that are different in another copy.
func (c *copyOf) differing(other *copyOf) []uint32 {
	numbers := []uint32{}
	for i, page := range other.pages {
		if i >= len(c.pages) || !bytes.Equal(page, c.pages[i]) {
			numbers = append(numbers, uint32(i+1))
		}
	}
	return numbers
}

func (r *randomRun) endTransactions() {
	for _, c := range r.connections {
		_, _ = c.try("ROLLBACK")
	}
	if len(r.connections) == 0 {
		r.connect()
	}
}

func (r *randomRun) check() {
	r.t.Helper()
	r.endTransactions()
	r.replica.follow(r.t, r.file)
	for _, c := range r.connections {
		r.replica.check(r.t, c)
	}
	r.older = append(r.older, olderState{r.replica.clone(), r.connections[0].dump()})
}

func (r *randomRun) putOlder() {
	if len(r.older) == 0 {
		return
	}
	r.endTransactions()
	state := r.older[r.random.IntN(len(r.older))]
	var differing []uint32 // nil: any
	if r.random.IntN(2) == 0 {
		differing = r.replica.differing(state.content)
	}
	reader, before := r.connections[0], ""
	if r.kind.journal == "WAL" && r.random.IntN(2) == 0 {
		reader.do("BEGIN")
		before = reader.dump()
	}
	put(r.t, r.file, state.content, differing)
	if before != "" && reader.dump() != before {
		r.t.Fatal("a reader has lost its state")
	}
	r.endTransactions()
	r.replica = state.content.clone()
	for _, c := range r.connections {
		if c.dump() != state.dump {
			r.t.Fatal("a connection does not see what was put")
		}
	}
}

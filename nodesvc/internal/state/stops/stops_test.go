//go:build linux

package stops

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

func TestMain(m *testing.M) {
	dbfile.SmallMax = 128 << 10        // so that a large database is cheap
	_ = flag.Set("test.parallel", "6") // a trial often waits for its writer
	debug.SetGCPercent(800)            // each try copies megabytes, and keeps little
	os.Exit(m.Run())
}

// scenarios are words: the database's journal mode before, "with" if another process has it open, and what the writer does.
var scenarios = map[string]string{
	"restart":         "wal with commit passive commit passive commit",
	"truncate":        "wal with commit truncate commit truncate",
	"size limit":      "wal with journal_size_limit=0 commit commit passive commit",
	"reopen":          "wal commit close commit close",
	"spill":           "wal with commit passive spill rollback commit",
	"savepoint":       "wal with savepoint commit",
	"lost locks":      "wal commit unlock savepoint passive commit",
	"exclusive":       "wal locking_mode=exclusive commit passive commit close",
	"turns exclusive": "wal commit locking_mode=exclusive commit passive commit locking_mode=normal commit close",
	"leaves":          "wal commit journal_mode=delete commit journal_mode=wal commit close",
	"grows":           "wal grow passive shrink close",
	"delete":          "delete commit spill rollback grow shrink",
	"journal":         "delete journal_mode=truncate synchronous=off commit spill rollback commit",
	"persist":         "delete locking_mode=exclusive journal_mode=persist commit spill rollback commit close",
	"memory":          "delete journal_mode=persist commit journal_mode=memory commit spill rollback commit",
	"off":             "delete journal_mode=off commit commit",
	"attach":          "delete attach both both",
}

// Each row has a page of its own. A commit writes its mark into two rows, and a transaction that is rolled back writes "undone".
const (
	setup = `pragma auto_vacuum=incremental; create table t(id integer primary key, mark, pad); create table more(pad); ` +
		`with recursive n(i) as (select 1 union all select i + 1 from n where i < %d) insert into t select i, 'unused', zeroblob(3000) from n`
	spill = "update t set mark = 'undone' where id between 20 and 23"
)

// trial runs a scenario again and again on one database.
type trial struct {
	capture
	t             *testing.T
	writer, other *writer
	preparer      *writer // is never killed
	words         []string
	path          string
	marks         int
}

// TestStops tries every stop of every scenario, with each capture and what it can do there.
func TestStops(t *testing.T) {
	tried := tier.Size(map[string]string{"savepoint": scenarios["savepoint"]}, scenarios)
	t.Run("system", func(t *testing.T) { testStops(t, tried, buildWriter(t)) })
	t.Run("newest", func(t *testing.T) {
		tier.Long(t)
		dir := cluster.NewestSQLite(t)
		testStops(t, tried, buildWriter(t, "-I"+dir+"/include", "-L"+dir+"/lib", "-Wl,-rpath,"+dir+"/lib"))
	})
}

func testStops(t *testing.T, scenarios map[string]string, program string) {
	f := func(name string, open func(*testing.T) capture, actions ...func(*trial, *run)) {
		for scenario, words := range scenarios {
			t.Run(name+"/"+scenario, func(t *testing.T) {
				t.Parallel()
				r := newTrial(t, program, open(t), strings.Fields(words))
				stops := 0
				for _, action := range actions {
					for stops = 0; r.try(stops+1, action); stops++ {
					}
				}
				if t.Logf("SQLite %s, %d stops", r.writer.version, stops); stops < 10 {
					t.Error("SQLite was not stopped")
				}
			})
		}
	}
	f("sqlite", newOneFile, (*trial).lookThere, (*trial).auditThere, (*trial).restThere, (*trial).killThere)
	f("per-key", newPerKey, (*trial).lookThere, (*trial).killThere)
	f("files", newShared, (*trial).restThere)
}

func newTrial(t *testing.T, program string, c capture, words []string) *trial {
	r := &trial{t: t, capture: c, words: words, path: filepath.Join(c.directory(), "main.db")}
	r.writer, r.other, r.preparer = startWriter(t, program), startWriter(t, program), startWriter(t, program)
	r.once(r.path, fmt.Sprintf(setup, dbfile.SmallMax/pageSize+10))
	if slices.Contains(words, "attach") {
		r.once(r.path+"2", fmt.Sprintf(setup, 20))
	}
	return r
}

// once runs statements on a connection of their own.
func (r *trial) once(path string, statements ...string) {
	r.preparer.run(path, 0, "pragma synchronous=off", strings.Join(statements, ";"), "close")
}

// run is one run of a scenario.
type run struct {
	progress
	stop       int
	statements []string
	marks      []string // of the commit of each statement, or ""
}

func (r *trial) newRun(stop int) *run {
	n := &run{stop: stop}
	for _, word := range r.words[1:] {
		r.marks++
		mark, row := fmt.Sprintf("#%05d", r.marks%100000), 2*len(n.statements)+1
		update := fmt.Sprintf("update t set mark = '%s' where id in (%d, %d)", mark, row, row+1)
		statement, isKnown := map[string]string{
			"with":      "select 1",
			"commit":    update,
			"spill":     "pragma cache_size=1; begin; " + spill,
			"savepoint": "pragma cache_size=1; begin; savepoint s; " + spill + "; update t set mark = 'UNDONE' where mark = 'undone' and id between 20 and 23; rollback to s; " + update + "; commit",
			"grow":      "begin; insert into more values (zeroblob(9000)); " + update + "; commit",
			"shrink":    "begin; delete from more; " + update + "; commit; pragma incremental_vacuum",
			"attach":    "attach '" + r.path + "2' as other",
			"both":      fmt.Sprintf("begin; update main.t set mark = '%s' where id = %d; update other.t set mark = '%[1]s' where id = %[2]d; commit", mark, row),
			"passive":   "pragma wal_checkpoint(passive)",
			"truncate":  "pragma wal_checkpoint(truncate)",
			"unlock":    "lose locks",
			"rollback":  word,
			"close":     word,
		}[word]
		if !isKnown {
			statement = "pragma " + word
		}
		if !strings.Contains(statement, mark) {
			mark = ""
		}
		n.statements, n.marks = append(n.statements, statement), append(n.marks, mark)
	}
	return n
}

// try runs the scenario, and reports whether it has as many system calls as stop.
func (r *trial) try(stop int, action func(*trial, *run)) bool {
	n := r.newRun(stop)
	r.once(r.path, "pragma journal_mode=truncate", "pragma journal_mode=delete", "delete from more", "pragma incremental_vacuum;", "pragma journal_mode="+r.words[0])
	if r.words[1] == "with" {
		r.other.run(r.path, 0, "select count(*) from more")
	}
	r.check(n, r.look())
	if n.progress = r.writer.run(r.path, stop, n.statements...); n.isStopped {
		action(r, n)
	}
	r.check(n, r.look(), r.audit())
	// SQLite shortens the file after its commit, so a kill can leave further pages. The audit has compared the sizes.
	if stored, read := r.stored("main.db"), r.writer.pages(); !bytes.HasPrefix(stored[100:], read[100:]) {
		r.check(n, errors.New("the store differs from what SQLite reads"))
	}
	r.writer.kill()
	r.other.kill()
	r.check(n, r.look())
	if c, isPerKey := r.capture.(*directory); !isPerKey || !c.isShared { // a commit without checksums must not be left to SQLite's recovery
		r.check(n, r.rest(), r.look())
	}
	return n.isStopped
}

func (r *trial) check(n *run, errs ...error) {
	r.t.Helper()
	if err := errors.Join(errs...); err != nil {
		r.t.Fatalf("SQLite %s, system call %d, in %q: %v", r.writer.version, n.stop, n.statements[min(n.done, len(n.statements)-1)], err)
	}
}

// while calls do while the writer is stopped, or until it has gone on if do waits for that. then is called in the first case.
func (r *trial) while(n *run, do func() error, then func()) {
	const patience = 50 * time.Millisecond // too little only leaves a check out
	done := make(chan error)
	go func() { done <- do() }()
	select {
	case err := <-done:
		r.check(n, err)
		then()
		r.writer.resume()
	case <-time.After(patience):
		r.writer.resume()
		r.check(n, <-done)
	}
}

func (r *trial) lookThere(n *run) { r.while(n, r.look, func() { r.checkCommits(n) }) }

func (r *trial) restThere(n *run) {
	r.while(n, r.look, func() { r.check(n, r.rest()) })
}

// auditThere finds no difference, although the store is behind.
func (r *trial) auditThere(n *run) {
	if err := r.audit(); !errors.Is(err, audit.ErrLater) {
		r.check(n, err)
	}
	r.writer.resume()
}

// killThere also kills the other process after a look, and has a new one commit after a rest.
func (r *trial) killThere(n *run) {
	r.writer.kill()
	r.check(n, r.look())
	if !slices.Contains(r.words, "journal_mode=memory") && !slices.Contains(r.words, "journal_mode=off") { // SQLite is not atomic then
		r.checkCommits(n)
	}
	r.other.kill()
	r.lookBesideNewcomer(n)
	r.check(n, r.rest(), r.look())
	r.writer.run(r.path, 0, "update t set mark = hex(randomblob(3)) where id = 30 or id between 20 and 23")
	r.check(n, r.look())
}

// lookBesideNewcomer rests and looks while the files are open without a lock, as by a connection that has just begun.
func (r *trial) lookBesideNewcomer(n *run) {
	if _, hasOneFile := r.capture.(*oneFile); !hasOneFile {
		return
	}
	for _, suffix := range []string{"-shm", ""} {
		file, err := os.Open(r.path + suffix)
		if err != nil {
			return // there is no index
		}
		defer file.Close()
	}
	r.check(n, r.rest(), r.look())
}

// checkCommits fails unless the store has all commits that have returned, and no part of another one.
func (r *trial) checkCommits(n *run) {
	r.t.Helper()
	stored := r.stored("main.db")
	_, hasOneFile := r.capture.(*oneFile)
	whole := 2
	if slices.Contains(r.words, "attach") && hasOneFile {
		whole = 1
	} else if slices.Contains(r.words, "attach") {
		stored = slices.Concat(stored, r.stored("main.db2"))
	}
	for i, mark := range n.marks {
		if mark == "" {
			continue
		}
		if count := bytes.Count(stored, []byte(mark)); count != whole && (count != 0 || i < n.done) {
			r.check(n, fmt.Errorf("the store has %d rows of %q", count, n.statements[i]))
		}
	}
	if bytes.Contains(stored, []byte("undone")) || bytes.Contains(stored, []byte("UNDONE")) {
		r.check(n, errors.New("the store has a row that was never committed"))
	}
}

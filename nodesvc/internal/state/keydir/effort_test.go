//go:build linux && (amd64 || arm64)

package keydir

import (
	"database/sql"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
	"github.com/stead-io/stead/tests/tier"
)

// keySize is how many small files a key has, and the bytes of a large one.
type keySize struct{ files, bytes int }

// TestBudgets has work follow the change: beside ten times the files or bytes, only what must look at each file may cost more. The store
// is in memory, so the counts are those of the key's directory, and the bytes of the records.
func TestBudgets(t *testing.T) {
	tier.Long(t)
	traced(t, func(effortOf func(func()) effort) {
		keys := make(map[keySize]*pair)
		for _, size := range []keySize{{250, 200 << 10}, {2500, 200 << 10}, {250, 2000 << 10}} {
			keys[size] = newOldKey(t, size)
		}
		for size, p := range keys {
			f := func(what string, budget effort, work func()) {
				t.Helper()
				sent := p.sent
				got := effortOf(work)
				got.bytes += p.sent - sent
				if t.Logf("%+v: %s: %+v", size, what, got); got.calls > budget.calls || got.bytes > budget.bytes {
					t.Errorf("%+v: %s costs %+v, and its budget is %+v", size, what, got, budget)
				}
			}
			small := effort{calls: 150, bytes: 8 << 10}
			p.write("0/note", "changed")
			f("a small write", small, func() { p.cut() })
			f("its audit", effort{300 + size.files*11/10, 8 << 10}, func() { check(t, p.audit()) })
			check(t, os.Remove(p.at("0/0")))
			f("a deletion", small, func() { p.cut() })
			check(t, p.audit())

			// Each file is listed twice, and has a stamp that is read and written. A wake opens, reads and closes those that it verifies.
			verified := min(size.files, place.EagerMax/place.CostMin)
			f("a sleep and a wake", effort{500 + 2*size.files + 3*verified + size.bytes/filestat.ReadSize, 16<<10 + 160*size.files + size.bytes}, func() {
				_, err := p.Cut(Cut{Replicate: p.replicate})
				for p.NoteWrite(); err == nil && p.here.Local.Config.Audits.Waits(p.tree.name()); {
					_, err = p.Audit(p.tryCut, false)
				}
				check(t, err)
				p.Sleep()
				p.wake()
			})
		}
	})
}

// TestBudgetsOfLargeFiles: a commit with a rollback journal and an append to a file of --append-only cost the same in ten times the bytes.
func TestBudgetsOfLargeFiles(t *testing.T) {
	tier.Long(t)
	const longPause = 110 * time.Millisecond // after which a database of 10 MiB may be compared before a write
	traced(t, func(effortOf func(func()) effort) {
		type large struct {
			*pair
			db  *sql.DB
			log *os.File
		}
		keys := make(map[int]large)
		for _, size := range []int{1 << 20, 10 << 20} {
			p := newPair(t, func(c *localdirs.Config) { c.AppendOnly = localdirs.Patterns{"log"} })
			db := connect(t, p.at("notes.db"), insertRow)
			_, err := db.Exec("CREATE TABLE filler AS SELECT ?", []byte(noise(size)))
			check(t, err)
			p.cut()
			_, err = db.Exec(insertRow)
			check(t, err)
			keys[size] = large{p, db, p.openLog("log", os.O_WRONLY, size)}
		}
		for size, p := range keys {
			f := func(what string, write func() (any, error)) {
				t.Helper()
				p.AddRequests(1)
				_, err := write()
				check(t, err)
				budget := effort{calls: 200, bytes: 100 << 10}
				got := effortOf(func() {
					_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, IsAwaited: true})
					check(t, err)
				})
				p.AddRequests(-1)
				t.Logf("%d bytes: %s: %+v", size, what, got)
				if got.calls > budget.calls || got.bytes > budget.bytes {
					t.Errorf("%d bytes: %s costs %+v, and its budget is %+v", size, what, got, budget)
				}
				time.Sleep(longPause)
				if p.Recheck() {
					t.Errorf("%d bytes: a cut has to precede the next write", size)
				}
			}
			f("a commit", func() (any, error) { return p.db.Exec(insertRow) })
			f("another commit", func() (any, error) { return p.db.Exec(insertRow) })
			f("an append", func() (any, error) { return p.log.WriteString(noise(200)) })
			p.wantReplicated()
		}
	})
}

// TestBudgetWhileATimeWaits: each cut reads a small file that stays open. A time that the store still lacks is no reason to read it twice.
func TestBudgetWhileATimeWaits(t *testing.T) {
	tier.Long(t)
	const size = restSizeMin / 2
	traced(t, func(effortOf func(func()) effort) {
		p := newPair(t)
		p.write("table", noise(size))
		table, err := os.OpenFile(p.at("table"), os.O_RDWR, 0)
		check(t, err)
		defer table.Close()
		p.cut()
		later := p.baseline.index.Entries["table"].ModifiedAt().Add(time.Second)
		if p.get(func() { check(t, os.Chtimes(p.at("table"), later, later)) }) {
			t.Fatal("a read has replicated a time")
		}
		got := effortOf(func() { p.get(func() {}) })
		if got.bytes < size || got.bytes > size*3/2 {
			t.Errorf("a cut of %d bytes costs %+v", size, got)
		}
		p.cut()
		p.wantReplicated()
	})
}

// newOldKey returns a key with audited files. The small ones were written long ago.
func newOldKey(t *testing.T, size keySize) *pair {
	p, then := newPair(t), time.Now().Add(-2*place.OldAfter)
	p.write("0/large", noise(size.bytes))
	p.write("0/note", "first")
	for i := range size.files {
		name := fmt.Sprint(i%3, "/", i)
		p.write(name, "x"[min(1, i%10):]) // empty ones take as many calls, and keep the test short
		check(t, os.Chtimes(p.at(name), then, then))
	}
	p.cut()
	check(t, p.audit())
	p.sleep()
	p.wake()
	return p
}

//go:build linux

package keydir

import (
	"encoding/binary"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// cutAround makes a cut, and calls between after its first pass.
func (p *pair) cutAround(between func(c *cut)) {
	p.t.Helper()
	c := p.newCut(Cut{Replicate: p.replicate, Program: p.program})
	check(p.t, c.pass(true))
	between(c)
	for c.progress.isChanged || c.progress.isWaiting {
		c.progress.isChanged, c.progress.isWaiting = false, false
		check(p.t, c.pass(false))
	}
	_, err := c.replicate()
	check(p.t, err)
}

// TestReplacedByEqualFile: a program saves the same bytes twice, each time by a rename.
func TestReplacedByEqualFile(t *testing.T) {
	p := newPair(t)
	save := func(content string) {
		p.write("new", content)
		check(t, os.Rename(p.at("new"), p.at("state")))
	}
	save("first")
	p.cut()
	save("other")
	p.cutAround(func(*cut) { save("other") })
	p.wantReplicated()
}

// TestTransactionIsReversed: with a log, a database can return to the very bytes that the store has.
func TestTransactionIsReversed(t *testing.T) {
	p := newPair(t)
	db := connect(t, p.at("app.db"), "PRAGMA journal_mode=WAL; CREATE TABLE flag AS SELECT 'off' AS state")
	set := func(state string) {
		_, err := db.Exec("UPDATE flag SET state = ?", state)
		check(t, err)
	}
	p.cut()
	set("on!")
	p.cutAround(func(*cut) {
		set("off")
		p.write("page", "text")
	})
	p.cut()
	var state string
	check(t, connect(t, p.elsewhere()+"/app.db", "SELECT 1").QueryRow("SELECT state FROM flag").Scan(&state))
	if state != "off" {
		t.Errorf("the replicas have %q", state)
	}
}

// TestAnchorIsReadLast: no cut has a commit to one database without an earlier commit to another.
func TestAnchorIsReadLast(t *testing.T) {
	p := newPair(t)
	check(t, connect(t, p.at("b.db"), insertRow).Close())
	p.cut()
	p.sleep()
	p.wake()
	first := connect(t, p.at("a.db"), insertRow)
	p.cut()
	_, err := first.Exec(insertRow)
	check(t, err)
	p.cutAround(func(c *cut) { // as a pass that took its marks just before these commits
		_, err := first.Exec(insertRow)
		connect(t, p.at("b.db"), insertRow)
		check(t, err, c.read(map[string]mark{"b.db": markPolled}))
	})
	there := p.elsewhere()
	if a, b := countRows(t, there+"/a.db"), countRows(t, there+"/b.db"); a != 3 || b != 2 {
		t.Errorf("the databases have %d and %d rows", a, b)
	}
}

// TestReplacedFileStaysOpen: the wait for a close ends also for a file that has taken the place of another.
func TestReplacedFileStaysOpen(t *testing.T) {
	p := newPair(t)
	p.write("state", "first")
	p.cut()
	file, err := os.Create(p.at("new"))
	check(t, err)
	defer file.Close()
	_, err = file.WriteString("other")
	check(t, err, os.Rename(p.at("new"), p.at("state")))
	p.wantReplicated()
}

// TestNamedLikeSuffix: these names belong to no database.
func TestNamedLikeSuffix(t *testing.T) {
	p := newPair(t)
	p.write("dir/file", "")
	p.cut()
	for _, name := range []string{"dir/-wal", "dir/.-shm", "dir/..-journal", "-wal", "..-wal"} {
		p.write(name, "text")
		p.wantReplicated()
	}
}

// TestLinkReplacesDirectory: what the link leads to is not stored below the link.
func TestLinkReplacesDirectory(t *testing.T) {
	p := newPair(t, func(c *localdirs.Config) { c.Exclude = localdirs.Patterns{"current/cache"} })
	p.write("current/deep/page", "first")
	p.cut()
	check(t, os.WriteFile(p.elsewhere()+"/current/cache", nil, 0o600))
	p.write("current/deep/page", "other")
	check(t, os.Rename(p.at("current"), p.at("v1")), os.Symlink("v1", p.at("current")))
	p.write("v1/cache", "is not excluded")
	p.wantReplicated()
}

// TestAppendOnlyIsReplaced: a new file is read from its beginning, although it may have the inode of the old one.
func TestAppendOnlyIsReplaced(t *testing.T) {
	p := newPair(t, func(c *localdirs.Config) { c.AppendOnly = localdirs.Patterns{"*.log"} })
	p.write("a.log", noise(20_000))
	p.cut()
	outside := t.TempDir() + "/a.log" // so that the inode is the same on every file system
	check(t, os.Rename(p.at("a.log"), outside), os.WriteFile(outside, []byte(noise(30_000)), 0o644), os.Rename(outside, p.at("a.log")))
	p.wantReplicated()
}

// TestLogIsExcluded: a database keeps its commits, whatever the patterns say about the files beside it.
func TestLogIsExcluded(t *testing.T) {
	p := newPair(t, func(c *localdirs.Config) { c.Exclude = localdirs.Patterns{"*-wal", "*-shm", "*-journal"} })
	db := connect(t, p.at("app.db"), "PRAGMA journal_mode=WAL;"+insertRow)
	p.wantReplicated()
	_, err := db.Exec(insertRow)
	check(t, err)
	p.wantReplicated()
}

// TestEventsAreLost: after an overflow, a cut finds everything, also in databases and below a name that sorts before ".".
func TestEventsAreLost(t *testing.T) {
	p := newPair(t)
	p.write("-dir/old", "first")
	db := connect(t, p.at("-dir/app.db"), "PRAGMA journal_mode=WAL;"+insertRow)
	p.cut()
	p.unwatch("-dir")
	p.write("-dir/new", "text")
	_, err := db.Exec(insertRow)
	check(t, err, os.Chmod(p.at("-dir"), 0o700))
	p.events.note(".", "", dirwatch.Overflow)
	p.wantReplicated()
}

// unwatch has the events in a directory get lost.
func (p *pair) unwatch(name string) { p.here.watches.Remove(p.tree.watches[name]) }

// TestUnreadableDirectory: no node could place the key's directory again.
func TestUnreadableDirectory(t *testing.T) {
	p := newPair(t)
	check(t, os.Mkdir(p.at("dir"), 0o700))
	p.cut()
	check(t, os.Chmod(p.at("dir"), 0o300))
	defer os.Chmod(p.at("dir"), 0o700)
	if err := p.tryCut(); !errors.As(err, new(*localdirs.Refusal)) {
		t.Error(err)
	}
	p.elsewhere()
}

// TestMalformedIndexIsNotSent: a mistake of a cut must not cost the key, whose index could not be read again.
func TestMalformedIndexIsNotSent(t *testing.T) {
	p := newPair(t)
	p.write("dir/file", "")
	p.cut()
	for _, e := range []dirstore.Entry{{Path: "dir"}, {Path: "dir/", Kind: dirstore.KindDirectory}, {Path: "none/dir", Kind: dirstore.KindDirectory}} {
		c := p.newCut(Cut{Replicate: p.replicate})
		c.findings.next[e.Path] = &version{Entry: e}
		if _, err := c.replicate(); !errors.Is(err, dirstore.ErrIndex) {
			t.Errorf("%+v: %v", e, err)
		}
	}
	p.wantReplicated()
}

// TestLargeFileComesAndGoes: the store keeps no pages of a file that only an early pass has seen.
func TestLargeFileComesAndGoes(t *testing.T) {
	p := newPair(t)
	p.write("upload.part", noise(3<<20))
	p.cutAround(func(*cut) { check(t, os.Rename(p.at("upload.part"), p.at("upload"))) })
	p.wantReplicated()
	stored, err := p.here.Local.Stored(1, key)
	check(t, err)
	defer stored.Close()
	if ids, err := stored.Files.IDs(); err != nil || len(ids) != 2 {
		t.Errorf("the store has the files %v (%v), want the index and one", ids, err)
	}
}

// TestCutInFirstCommit: a cut finds a database whose first journal is still there, and so stores it without pages. Later cuts have nothing
// to compare it with.
func TestCutInFirstCommit(t *testing.T) {
	for _, next := range []string{"", "PRAGMA journal_mode=WAL;" + insertRow, "copy"} {
		t.Run(next, func(t *testing.T) {
			p := newPair(t)
			create := func(path string) { check(t, connect(t, path, "PRAGMA journal_mode=DELETE;"+insertRow).Close()) }
			create(p.at("a.db"))
			p.cut()
			check(t, os.Remove(p.at("a.db")))
			create(p.at("a.db"))
			journal := []byte("\xd9\xd5\x05\xf9\x20\xa1\x63\xd7")
			for _, number := range []uint32{0, 1, 0, 512, dirstore.PageSize} { // records, nonce, pages, sector size, page size
				journal = binary.BigEndian.AppendUint32(journal, number)
			}
			p.write("a.db-journal", string(journal)+strings.Repeat("\x00", 512))
			p.cut()
			if check(t, os.Remove(p.at("a.db-journal"))); next == "copy" {
				content, err := os.ReadFile(p.at("a.db"))
				check(t, err, os.WriteFile(p.at("a.db"), content, 0o644))
			} else if next != "" {
				check(t, connect(t, p.at("a.db"), next).Close())
			}
			p.wantReplicated()
		})
	}
}

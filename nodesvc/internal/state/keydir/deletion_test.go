//go:build linux

package keydir

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
	"github.com/stead-io/stead/tests/wait"
)

// newSite returns a pair with each kind of path, which are replicated.
func newSite(t *testing.T) *pair {
	p := newPair(t)
	p.write("uploads/photo", noise(100_000))
	p.write("uploads/empty", "")
	p.write("run", "script")
	check(t, os.Chmod(p.at("run"), 0o750), os.Mkdir(p.at("spool"), 0o700), os.Symlink("uploads/photo", p.at("link")))
	check(t, connect(t, p.at("a.db"), "PRAGMA journal_mode=WAL;"+strings.Repeat(insertRow, 9)+"DELETE FROM t WHERE rowid > 1").Close())
	p.wantReplicated()
	return p
}

// empty is rm -rf data/*.
func (p *pair) empty() {
	names, _ := filepath.Glob(p.at("*"))
	for _, name := range names {
		check(p.t, os.RemoveAll(name))
	}
}

// wantDeleted returns the names of the deleted files, which must have some paths.
func (p *pair) wantDeleted(want ...string) (names []string) {
	p.t.Helper()
	stored, err := p.here.Local.Stored(1, key)
	check(p.t, err)
	defer stored.Close()
	deleted, err := stored.Deleted()
	check(p.t, err)
	var paths []string
	for _, f := range deleted {
		paths = append(paths, f.Path)
		names = append(names, f.Name())
	}
	if !slices.Equal(paths, want) {
		p.t.Fatalf("the deleted files are %q, want %q", paths, want)
	}
	return names
}

func (p *pair) expire(keep time.Duration) {
	p.t.Helper()
	for hasMore := true; hasMore; {
		var err error
		hasMore, err = p.Expire(dirstore.Expiry{Now: time.Now(), Keep: keep}, p.replicate)
		check(p.t, err)
	}
}

func (p *pair) bytes() (used, free int64) {
	state, err := p.store.Key(1, key)
	check(p.t, err)
	return state.Bytes, state.FreeBytes
}

var sitePaths = []string{"a.db", "link", "run", "spool", "uploads", "uploads/empty", "uploads/photo"}

// TestDeletedFilesReturn: as they were, and neither their deletion nor their return copies a page.
func TestDeletedFilesReturn(t *testing.T) {
	p := newSite(t)
	want := describe(t, p.Path())
	before, _ := p.bytes()
	sent := p.sent
	p.empty()
	p.wantReplicated()
	p.sleep()
	check(t, p.here.Local.Undelete(1, key, p.wantDeleted(sitePaths...), p.replicate))
	p.wantAwake(want)
	p.wantDeleted()
	if after, _ := p.bytes(); after != before || p.sent-sent > 4000 {
		t.Errorf("the key had %d bytes and has %d; %d were sent", before, after, p.sent-sent)
	}
}

func TestDeletedFilesExpire(t *testing.T) {
	p := newSite(t)
	p.empty()
	p.cut()
	retaining, retained := p.bytes()
	p.expire(time.Hour)
	names := p.wantDeleted(sitePaths...)
	if keys, err := p.store.KeysWithDeletedFiles(1); len(keys) != 1 || retained < 100_000 {
		t.Fatalf("%q have deleted files, with %d bytes: %v", keys, retained, err)
	}
	p.expire(0)
	keys, err := p.store.KeysWithDeletedFiles(1)
	check(t, err)
	if used, free := p.bytes(); used != retaining || free != 0 || len(keys) > 0 {
		t.Errorf("the key had %d bytes, and has %d and %d free ones; %q have deleted files", retaining, used, free, keys)
	}
	p.write("later", "text")
	p.wantReplicated()
	p.sleep()
	if err := p.here.Local.Undelete(1, key, names, p.replicate); api.CodeOf(err) != api.CodePrecondition {
		t.Errorf("got %v", err)
	}
}

// TestOnlyDeletedFilesAreRetained: a new file that gets the path or the inode of one leaves its pages alone.
func TestOnlyDeletedFilesAreRetained(t *testing.T) {
	p := newSite(t)
	photo := p.read("uploads/photo")
	p.write("saved", "first")
	p.write("temporary", "second")
	p.cut()
	check(t, os.Rename(p.at("temporary"), p.at("saved")), os.Rename(p.at("spool"), p.at("queue")), os.Remove(p.at("run")))
	p.write("run", "another")
	check(t, os.Remove(p.at("uploads/photo")))
	p.write("uploads/next", "next")
	p.refusal = api.NewProblem(api.CodeTooFewInSync, "")
	_ = p.tryCut()
	p.refusal = nil
	p.wantReplicated()
	p.sleep()
	check(t, p.here.Local.Undelete(1, key, p.wantDeleted("run", "uploads/photo"), p.replicate))
	p.wake()
	if p.read("run") != "script" || p.read("uploads/photo") != photo || p.read("uploads/next") != "next" {
		t.Error("the files have other bytes")
	}
	p.wantKept(api.FileSetAside, "another", "run")
}

func TestCopyDoesNotShowDeletedFiles(t *testing.T) {
	p := newSite(t)
	p.empty()
	p.cut()
	view, err := p.store.ViewKey(1, key)
	check(t, err)
	var image bytes.Buffer
	_, err = view.WriteTo(&image)
	check(t, err, view.Close())
	for record, err := range p.store.Install(1, []byte("other"), &image) {
		check(t, err, p.replicate([][]byte{record}))
	}
	copied, err := p.here.Local.Stored(1, []byte("other"))
	check(t, err)
	defer copied.Close()
	if deleted, err := copied.Deleted(); len(deleted) > 0 || err != nil {
		t.Errorf("the copy shows %v: %v", deleted, err)
	}
}

// TestRemovalOfTheDirectory: cuts have replicated what a slow rm has taken, before it takes the directory.
func TestRemovalOfTheDirectory(t *testing.T) {
	p := newSite(t)
	check(t, os.Remove(p.at("uploads/empty")))
	p.cut()
	lostAt := time.Now().Add(localdirs.ReturnWindow)
	want := describe(t, p.Path())
	p.empty()
	p.write("run", "afresh")
	p.cut()
	want["/run"] = describe(t, p.Path())["/run"]
	check(t, os.RemoveAll(p.Path()))
	if err := p.tryCut(); !errors.Is(err, ErrReplaced) {
		t.Fatalf("the cut ends with %v", err)
	}
	p.wantKept(api.FileDamaged, "", "")
	p.Close()
	check(t, p.here.Placer.Clean(1, key, place.Leftovers{}))
	_, err := p.here.Local.UndeleteLast(1, key, lostAt, p.replicate)
	check(t, err)
	p.wantKept(api.FileHealed, "script", "run")
	p.wantAwake(want)
}

// TestGuard: once it has gone, no deletion is replicated, and the removal goes on in a tree that the key no longer uses.
func TestGuard(t *testing.T) {
	for _, isAwake := range []bool{true, false} {
		p := newSite(t)
		want := describe(t, p.Path())
		info, err := os.Stat(p.tree.guard)
		check(t, err)
		if info.ModTime().Year() > 1970 || p.tree.guard > p.Path() {
			t.Errorf("%s is from %v", p.tree.guard, info.ModTime())
		}
		remover, err := os.OpenRoot(p.Path())
		check(t, err)
		if isAwake {
			check(t, os.Remove(p.tree.guard), remover.Remove("run"))
			p.wantStoreWins(p.tryCut())
		} else {
			p.sleep()
			check(t, os.Remove(p.tree.guard), remover.Remove("run"))
			p.wake()
		}
		check(t, remover.RemoveAll("uploads"), remover.Close())
		p.wantKept(api.FileDamaged, "", "")
		p.sleep()
		p.wantAwake(want)
	}
}

// TestDirectoryOfEarlierVersion has no guard. It gets one, and stays.
func TestDirectoryOfEarlierVersion(t *testing.T) {
	p := newSite(t)
	p.sleep()
	p.baseline.stamps.Files["."] = filestat.Stamped{Tag: p.baseline.index.Tag, IsExact: true}
	check(t, p.baseline.stamps.Save(), os.Remove(p.tree.guard))
	before := p.baseline.stamps.Files["run"]
	p.wake()
	if p.tree.guard == "" || !p.IsGuarded() || p.baseline.stamps.Files["run"] != before {
		t.Error("there is no guard, or the files were written again")
	}
	p.wantReplicated()
}

// TestOwnRestore: a job copies a backup over its closed database, which may differ in a single bit.
func TestOwnRestore(t *testing.T) {
	for _, mode := range []string{"WAL", "DELETE"} {
		p := newPair(t)
		check(t, connect(t, p.at("a.db"), "PRAGMA journal_mode="+mode+"; CREATE TABLE t (pad); INSERT INTO t VALUES ('sound')").Close())
		p.cut()
		backup := p.read("a.db")
		check(t, connect(t, p.at("a.db"), "UPDATE t SET pad = 'round'").Close())
		p.cut()
		p.write("a.db", backup)
		p.wantReplicated()
		if content, err := os.ReadFile(p.elsewhere() + "/a.db"); !bytes.Contains(content, []byte("sound")) {
			t.Errorf("%s: the replicas lack the backup: %v", mode, err)
		}
	}
}

// TestOpenDatabaseIsDeleted: its next commits would be acknowledged, and be in no file.
func TestOpenDatabaseIsDeleted(t *testing.T) {
	for _, mode := range []string{"WAL", "DELETE", "OFF"} {
		p := newPair(t)
		db := connect(t, p.at("a.db"), "PRAGMA journal_mode="+mode+";"+insertRow)
		p.isImpatient = true
		p.cut()
		p.cut() // without a journal, the first one finds that the program keeps the file open
		p.isImpatient = false
		check(t, os.Remove(p.at("a.db")))
		var err error
		synctest.Test(t, func(*testing.T) { err = p.tryCut() }) // it waits for the close
		_ = db.Close()
		p.wantStoreWins(err)
		if countRows(t, p.at("a.db")) != 1 {
			t.Errorf("%s: the database is not put back", mode)
		}
	}
}

func TestDatabaseIsClosedAfterItsDeletion(t *testing.T) {
	p := newPair(t)
	db := connect(t, p.at("a.db"), insertRow)
	p.cut()
	check(t, os.Remove(p.at("a.db")))
	_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, Waits: func() { _ = db.Close() }})
	check(t, err)
	p.wantDeleted("a.db")
	p.wantReplicated()
}

// TestOpenDatabaseIsMovedAway: with its directory, so it has no event of its own.
func TestOpenDatabaseIsMovedAway(t *testing.T) {
	p := newPair(t)
	check(t, os.Mkdir(p.at("db"), 0o700))
	connect(t, p.at("db/a.db"), "PRAGMA journal_mode=WAL;"+insertRow)
	p.cut()
	check(t, os.Rename(p.at("db"), t.TempDir()+"/db"))
	var err error
	synctest.Test(t, func(*testing.T) { err = p.tryCut() })
	p.wantStoreWins(err)
	if countRows(t, p.at("db/a.db")) != 1 {
		t.Error("the database is not put back")
	}
}

// TestFileIsDeletedUnderAnotherName, and the next file gets its inode.
func TestFileIsDeletedUnderAnotherName(t *testing.T) {
	p := newPair(t)
	p.write("a", "first")
	p.cut()
	if filestat.BornAt(p.tree.root, "a") == 0 {
		t.Skip("the file system of temporary files has no times of creation")
	}
	p.awaitAge("a")
	check(t, os.Rename(p.at("a"), p.at("trash")), os.Remove(p.at("trash")))
	p.write("b", "second")
	p.wantReplicated()
	p.wantDeleted("a")
}

// TestExpiryWithUnknownOutcome: whether or not it has taken effect, the program goes on.
func TestExpiryWithUnknownOutcome(t *testing.T) {
	p := newSite(t)
	p.empty()
	p.cut()
	for _, isApplied := range []bool{false, true} {
		_, err := p.Expire(dirstore.Expiry{Now: time.Now()}, func(records [][]byte) error {
			if isApplied {
				check(t, p.replicate(records))
			}
			return api.NewProblem(api.CodeOutcomeUnknown, "")
		})
		if err == nil {
			t.Fatal("the error is lost")
		}
		p.write("next", noise(9))
		p.wantReplicated()
	}
	p.wantDeleted()
}

// TestExpiryDeletesStagedPages of the id that it skips.
func TestExpiryDeletesStagedPages(t *testing.T) {
	p := newSite(t)
	p.empty()
	p.cut()
	p.write("large", noise(2*stagedMax))
	_, _ = p.Cut(Cut{Program: p.program, Replicate: func(records [][]byte) error {
		return errors.Join(p.replicate(records[:1]), ErrFull)
	}})
	check(t, os.Remove(p.at("large")))
	(&habits{pair: p}).wantNoStrayPages()
}

// TestRequestFailsOnDeletedDatabase, and closes it for that reason.
func TestRequestFailsOnDeletedDatabase(t *testing.T) {
	p := newPair(t)
	db := connect(t, p.at("a.db"), insertRow)
	p.cut()
	check(t, os.Remove(p.at("a.db")))
	_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, Waits: func() {
		p.AddRequests(1)
		_ = db.Close()
	}})
	p.wantStoreWins(err)
}

// TestRequestPrecedesTheCut after a deletion. Only a database that was still open at the request returns.
func TestRequestPrecedesTheCut(t *testing.T) {
	for _, isLeftOpen := range []bool{true, false} {
		p := newPair(t)
		db := connect(t, p.at("a.db"), insertRow)
		p.cut()
		check(t, os.Remove(p.at("a.db")))
		if !isLeftOpen {
			_ = db.Close()
		}
		p.AddRequests(1)
		_ = db.Close()
		if isLeftOpen {
			p.wantStoreWins(p.tryCut())
		} else {
			p.wantReplicated()
			p.wantDeleted("a.db")
		}
	}
}

// TestOpenDatabaseIsExchanged file by file, as in a restore of PocketBase. A cut may begin after each step, and the program goes on if it waits.
func TestOpenDatabaseIsExchanged(t *testing.T) {
	for _, suffixes := range [][]string{{"", "-shm", "-wal"}, {"-wal", "-shm", ""}} {
		p := newPair(t)
		check(t, os.Mkdir(p.at("old"), 0o700))
		db := connect(t, p.at("a.db"), "PRAGMA journal_mode=WAL;"+insertRow)
		var out, in [][2]string
		for _, suffix := range suffixes {
			p.write("new/a.db"+suffix, p.read("a.db"+suffix))
			out = append(out, [2]string{"a.db" + suffix, "old/a.db" + suffix})
			in = append(in, [2]string{"new/a.db" + suffix, "a.db" + suffix})
		}
		_, err := db.Exec(insertRow)
		check(t, err)
		p.cut()
		written := time.Now()
		wait.For(t, "the database to age", func() bool { return time.Since(written) > patience })
		renames := slices.Concat(out, in)
		step := func() {
			if len(renames) > 0 {
				check(t, os.Rename(p.at(renames[0][0]), p.at(renames[0][1])))
				renames = renames[1:]
			}
		}
		for len(renames) > 0 {
			step()
			_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, Waits: step})
			check(t, err)
		}
		p.wantReplicated()
	}
}

// TestOperatorLearnsOfTheRest: the store wins for an open database, after the replicas have taken the first deletions of the same removal.
func TestOperatorLearnsOfTheRest(t *testing.T) {
	p := newPair(t)
	p.write("photo", "a photo")
	connect(t, p.at("z.db"), "PRAGMA journal_mode=WAL;"+insertRow)
	p.cut()
	check(t, os.Remove(p.at("photo")))
	p.cut()
	check(t, os.Remove(p.at("z.db")))
	var err error
	synctest.Test(t, func(*testing.T) { err = p.tryCut() })
	p.wantStoreWins(err)
	p.wantDeleted("photo")
	if !slices.ContainsFunc(p.warnings, func(w api.FileWarning) bool { return strings.Contains(w.Remedy, "put-back KEY --deleted") }) {
		t.Errorf("the operator is told %+v", p.warnings)
	}
}

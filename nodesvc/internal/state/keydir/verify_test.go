//go:build linux

package keydir

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// awaitAge waits until a write to a file would change its stamp, however coarse the clock is.
func (p *pair) awaitAge(name string) {
	info, err := os.Stat(p.at(name))
	check(p.t, err)
	wait.For(p.t, name+" to age", func() bool { return time.Since(time.Unix(0, filestat.StampOf(info).Changed)) > 2*restAfter })
}

func (p *pair) read(name string) string {
	p.t.Helper()
	content, err := os.ReadFile(p.at(name))
	check(p.t, err)
	return string(content)
}

// rot replaces a text in a file as a disk would: no event is left, and the stamp that is kept fits.
func (p *pair) rot(name, text, by string) {
	p.t.Helper()
	before, err := os.Stat(p.at(name))
	unwatched := p.t.TempDir() + "/link"
	check(p.t, err, os.Link(p.at(name), unwatched))
	content, err := os.ReadFile(unwatched)
	check(p.t, err, os.WriteFile(unwatched, bytes.Replace(content, []byte(text), []byte(by), 1), 0))
	check(p.t, os.Chtimes(unwatched, before.ModTime(), before.ModTime()), os.Remove(unwatched))
	after, err := os.Stat(p.at(name))
	known := p.baseline.stamps.Files[name]
	known.Stamp = filestat.StampFor(safedir.Trusted, dirstore.Entry{Path: p.at(name), Kind: p.baseline.index.Entries[name].Kind}, after)
	p.baseline.stamps.Files[name] = known
	check(p.t, err, p.baseline.stamps.Save())
}

// wantKept wants one warning of a kind for each of some files, whose copy has a text.
func (p *pair) wantKept(kind api.FileWarningKind, text string, names ...string) {
	p.t.Helper()
	kept := make(map[string]bool)
	for _, w := range p.warnings {
		content, _ := os.ReadFile(w.KeptAt)
		kept[w.Path] = w.Kind == kind && strings.Contains(string(content), text)
	}
	for _, name := range names {
		if !kept[p.at(name)] || len(p.warnings) != len(names) {
			p.t.Fatalf("%s is not kept with %q, or not once: %+v", name, text, p.warnings)
		}
	}
	p.warnings = nil
}

// wantStoreWins wants a Refusal, and then does what its caller would.
func (p *pair) wantStoreWins(err error) {
	p.t.Helper()
	if !errors.As(err, new(*localdirs.Refusal)) && !errors.As(err, new(*audit.Difference)) {
		p.t.Fatalf("the store has not won: %v", err)
	}
	leftovers := place.Leftovers{Discard: errors.As(err, new(*localdirs.Refusal)) && p.Unanswered() == ""}
	p.Close()
	check(p.t, p.here.Placer.Clean(1, key, leftovers))
	p.wake()
}

func writeSound(p *pair, name string) {
	switch name {
	case "small":
		p.write(name, "sound")
	case "large":
		p.write(name, noise(3<<20)+"sound")
	default:
		check(p.t, connect(p.t, p.at(name), "PRAGMA journal_mode="+strings.TrimSuffix(name, ".db")+";"+insertRow+
			"INSERT INTO t VALUES (zeroblob(3000000)), ('sound')").Close())
	}
}

// TestWakeVerifies every file, audited or not. A bit flips.
func TestWakeVerifies(t *testing.T) {
	tier.Long(t)
	for _, name := range []string{"small", "large", "wal.db", "delete.db"} {
		for _, how := range []string{"audited", "unaudited", "shared"} {
			t.Run(name+" "+how, func(t *testing.T) {
				p := map[bool]func(*testing.T) *pair{true: newSharedPair, false: func(t *testing.T) *pair { return newPair(t) }}[how == "shared"](t)
				for i := range 40 {
					p.write(fmt.Sprint("a/", i), "other")
				}
				writeSound(p, name)
				if p.cut(); how != "unaudited" {
					check(t, p.audit())
				}
				p.awaitAge(name)
				p.sleep()
				p.rot(name, "sound", "round")
				if _, err := p.here.Resume(1, key); how == "shared" && !errors.Is(err, localdirs.ErrOutdated) {
					t.Fatalf("the service goes on with the file: %v", err)
				}
				if p.wake(); !strings.Contains(p.read(name), "sound") || len(p.warnings) != 1 {
					t.Fatalf("the file is not put back: %+v", p.warnings)
				}
				p.wantKept(p.warnings[0].Kind, "round", name)
				p.wantReplicated()
			})
		}
	}
}

// TestWakeReportsMissingFiles: there is nothing to set aside, and the operator is told all the same.
func TestWakeReportsMissingFiles(t *testing.T) {
	for _, lose := range []func(string) error{os.Remove, func(path string) error { return os.Truncate(path, 0) }} {
		p := newPair(t)
		p.write("file", "sound")
		p.sleep()
		check(t, lose(p.at("file")))
		if p.wake(); p.read("file") != "sound" {
			t.Error("the file is not put back")
		}
		p.wantKept(api.FileDamaged, "", "file")
	}
}

// TestWakeHeals: a database that sleeps before its audit may have a write that was missed. Both versions are kept.
func TestWakeHeals(t *testing.T) {
	p := newPair(t)
	writeSound(p, "wal.db")
	p.sleep()
	p.rot("wal.db", "sound", "newer")
	p.wake()
	p.wantKept(api.FileHealed, "sound", "wal.db")
	p.cut()
	if content, err := os.ReadFile(p.elsewhere() + "/wal.db"); !strings.Contains(string(content), "newer") {
		t.Errorf("the write is not replicated: %v", err)
	}
}

// TestOldFileIsVerifiedAtItsUse: a wake has left it out, so no response may have its bytes before a cut has compared them.
func TestOldFileIsVerifiedAtItsUse(t *testing.T) {
	p := newPair(t)
	p.write("a", "")
	p.write("large", noise(1<<20)+"sound")
	check(t, os.Truncate(p.at("a"), place.EagerMax), os.Chtimes(p.at("large"), time.Time{}, time.Now().Add(-2*place.OldAfter)))
	p.cut()
	check(t, p.audit())
	p.sleep()
	p.rot("large", "sound", "round")
	p.wake()
	if p.cut(); !p.baseline.notes["large"].isUnverified {
		t.Fatal("the wake has read the file")
	}
	p.read("large")
	p.wantStoreWins(p.tryCut())
	p.wantKept(api.FileSetAside, "round", "large")
}

// TestUnwrittenDifferenceLoses: the key is awake, and no event or descriptor explains the difference.
func TestUnwrittenDifferenceLoses(t *testing.T) {
	f := func(what, name string, find func(p *pair) error) {
		t.Run(what, func(t *testing.T) {
			p := newPair(t)
			writeSound(p, name)
			p.cut()
			p.awaitAge(name)
			p.wantStoreWins(find(p))
			if !strings.Contains(p.read(name), "sound") {
				t.Error("the file is not put back")
			}
			p.wantKept(api.FileSetAside, "round", name)
		})
	}
	f("the program reads it", "small", func(p *pair) error { p.rot("small", "sound", "round"); p.read("small"); return p.tryCut() })
	f("a request is about to extend it", "small", func(p *pair) error {
		p.write("small", "sound, and more")
		p.cut()
		p.rot("small", "sound", "round")
		time.Sleep(50 * time.Millisecond) // the manual promises this length of a pause
		if !p.Recheck() {
			return errors.New("the file is not compared after a pause")
		}
		return p.tryCut()
	})
	f("an audit reads it", "large", func(p *pair) error { p.rot("large", "sound", "round"); return p.audit() })
	f("an audit reads a database", "wal.db", func(p *pair) error { p.rot("wal.db", "sound", "round"); return p.audit() })
	f("it is opened for writing", "large", func(p *pair) error {
		p.rot("large", "sound", "round")
		p.awaitAge("large")
		p.witness = always(verdict.WhileIdle)
		file, err := os.OpenFile(p.at("large"), os.O_RDWR, 0)
		return errors.Join(err, file.Close(), p.tryCut())
	})
	f("the header of a database is gone", "wal.db", func(p *pair) error {
		p.rot("wal.db", "SQLite", "round!")
		p.events.addMark(".", markLost)
		return p.tryCut()
	})
}

// TestDatabaseWithoutJournal: it is a plain file, and its structure is checked all the same.
func TestDatabaseWithoutJournal(t *testing.T) {
	p := newPair(t)
	p.isImpatient = true
	db := connect(t, p.at("a.db"), "PRAGMA journal_mode=OFF; PRAGMA secure_delete=ON;"+strings.Repeat(insertRow, 9))
	p.cut()
	_, err := db.Exec("DELETE FROM t WHERE rowid > 5; VACUUM; DELETE FROM t WHERE rowid > 2")
	check(t, err)
	p.wantReplicated()
	check(t, os.Truncate(p.at("a.db"), 2*dirstore.PageSize))
	err = p.tryCut()
	check(t, db.Close())
	if p.wantStoreWins(err); countRows(t, p.at("a.db")) != 2 {
		t.Error("the database is not put back")
	}
}

// always is a Witness that gives each change the same cause.
type always verdict.Cause

func (a always) TraceOf(string) Trace {
	return Trace{Removal: verdict.Cause(a), Write: verdict.Cause(a), Close: verdict.Cause(a)}
}
func (always) IsDeleting([]string) bool { return false }
func (always) Forget(time.Time)         {}

// TestDoubtfulWriteIsKept: the replicas take a change that may be damage. The node keeps what they had only for a shared service.
func TestDoubtfulWriteIsKept(t *testing.T) {
	before := strings.Repeat("a line\n", 1000) + "sound" + strings.Repeat("a line\n", 1000)
	f := func(what string, isKept, isRequested bool, change func(p *pair)) {
		t.Run(what, func(t *testing.T) {
			own, shared := newPair(t), newSharedPair(t)
			for _, p := range []*pair{own, shared} {
				p.write("file", before)
				p.cut()
				if p == shared && !isRequested {
					p.witness = always(verdict.WhileIdle)
				}
				change(p)
				p.cut()
				if p == shared && isKept {
					p.wantKept(api.FileHealed, before, "file")
				}
				p.wantReplicated()
			}
		})
	}
	f("deleted", false, false, func(p *pair) { check(t, os.Remove(p.at("file"))) })
	f("cut short", true, false, func(p *pair) { check(t, os.Truncate(p.at("file"), 5000)) })
	f("cut short by a request", false, true, func(p *pair) { check(t, os.Truncate(p.at("file"), 5000)) })
	f("saved by a timer", false, false, func(p *pair) { p.write("file", "shorter") })
	f("an older copy", true, false, func(p *pair) {
		p.write("file", "older")
		check(t, os.Chtimes(p.at("file"), time.Time{}, time.Now().Add(-time.Hour)))
	})
	f("an append, and a bit", true, true, func(p *pair) { p.write("file", strings.Replace(before, "sound", "round", 1)+"more") })
	f("an append, and zeros", true, true, func(p *pair) { p.write("file", before[:4096]+string(make([]byte, 4096))+before[8192:]+"more") })
	f("an append, and a count in the header", false, true, func(p *pair) { p.write("file", "c"+before[1:]+"more") })
	f("an append, and an overwrite", false, true, func(p *pair) { p.write("file", strings.Replace(before, "sound", "newer", 1)+"more") })
}

// TestLockedDatabaseWithoutJournal: it stays a plain file, because its connection never shows that a transaction has ended.
func TestLockedDatabaseWithoutJournal(t *testing.T) {
	p := newPair(t)
	p.isImpatient = true
	db := connect(t, p.at("a.db"), "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=OFF;"+insertRow)
	locked, err := os.Open(p.at("a.db")) // the connection's own lock ends when this process closes the file
	check(t, err, unix.FcntlFlock(locked.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Len: 1}))
	defer locked.Close()
	for range 3 {
		_, err := db.Exec(insertRow)
		check(t, err)
		if p.cut(); p.baseline.index.Entries["a.db"].Kind != dirstore.KindPlain {
			t.Fatal("it counts as a database")
		}
	}
}

//go:build linux

package place

import (
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// These tests stop a placement between its steps. Package keydir tests placements together with cuts.

var testKey = []byte("acme")

// rig is a Placer whose store has one file of a key.
type rig struct {
	*Placer
	t     *testing.T
	path  string   // of that file
	aside []string // the contents of what was set aside
}

func newRig(t *testing.T, isShared bool) *rig {
	store, err := keystate.Open("", slog.New(slog.DiscardHandler))
	must(t, err)
	t.Cleanup(func() { must(t, store.Close()) })
	r := &rig{t: t}
	config := localdirs.Config{Root: t.TempDir(), Aside: t.TempDir(), Store: store}
	config.Warn = func(w api.FileWarning) {
		content, _ := os.ReadFile(w.KeptAt)
		r.aside = append(r.aside, string(content))
	}
	config.Audits = audit.New(audit.Config{Aside: config.Aside, Warn: config.Warn, Logger: slog.Default()}).For(nil)
	if isShared {
		dir := t.TempDir()
		config.Scratch = t.TempDir()
		config.Locate = func([]byte) string { return dir }
	}
	opened, err := localdirs.Open(config)
	must(t, err)
	r.Placer = New(opened)
	r.path = filepath.Join(r.local.DataOf(1, testKey), "file")
	return r
}

// text is a file as keystate.Changes.
type text string

func (text) PageSize() int       { return dirstore.PageSize }
func (c text) PageCount() uint32 { return uint32((len(c) + dirstore.PageSize - 1) / dirstore.PageSize) }

func (c text) Numbers() (numbers []uint32) {
	for i := range c.PageCount() {
		numbers = append(numbers, i+1)
	}
	return numbers
}

func (c text) ReadPage(number uint32, dst []byte) error {
	clear(dst)
	copy(dst, c[(number-1)*dirstore.PageSize:])
	return nil
}

// store changes the file in the store, as a cut on another node would.
func (r *rig) store(as dirstore.Kind, content text) dirstore.Entry {
	stored, err := r.local.Stored(1, testKey)
	must(r.t, err)
	defer stored.Close()
	e := dirstore.Entry{Path: "file", Kind: as, Mode: 0o644, Size: int64(len(content)), ID: 1, Tag: rand.Uint64()}
	change := stored.Index.NewDraft(dirstore.FormPlain, e.ID, dirstore.Origin{})
	change.Set(e)
	commit := r.local.Config.Store.NewCommit(1, testKey, nil)
	_, err = commit.Set(e.ID, content)
	must(r.t, err)
	record, err := change.Finish(commit)
	must(r.t, err)
	_, err = r.local.Config.Store.Apply(1, record)
	must(r.t, err)
	return e
}

func (r *rig) wake() {
	_, err := r.ForProgram(1, testKey)
	must(r.t, err)
}

func (r *rig) begin() *placement {
	p, err := r.newPlacement(1, testKey, Leftovers{})
	must(r.t, err)
	r.t.Cleanup(p.close)
	return p
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// TestInterruptedPlacement: the files that it has made are no writes of a program, also if the key has changed since.
func TestInterruptedPlacement(t *testing.T) {
	r := newRig(t, false)
	r.store(dirstore.KindPlain, "before")
	must(t, r.begin().guard.makeDirectories(), r.begin().createMissing([]string{"file"}))
	r.store(dirstore.KindPlain, "after!")
	r.wake()
	if content, _ := os.ReadFile(r.path); string(content) != "after!" || len(r.aside) > 0 {
		t.Errorf("the file has %q, and %q is set aside", content, r.aside)
	}
}

// TestWriteDuringPlacement: a file that the service writes after it was examined is neither replaced, removed, nor taken for right.
func TestWriteDuringPlacement(t *testing.T) {
	f := func(name string, isMissing bool, next func(*placement, dirstore.Entry) error) {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, true)
			e := r.store(dirstore.KindPlain, "old")
			r.wake()
			if isMissing {
				must(t, os.Remove(r.path))
			}
			p := r.begin()
			must(t, p.removeWrong(), os.WriteFile(r.path, []byte("newer"), 0o644))
			err := next(p, e)
			if content, _ := os.ReadFile(r.path); err == nil || string(content) != "newer" {
				t.Errorf("the file has %q, and the error is %v", content, err)
			}
		})
	}
	f("create", true, (*placement).create)
	f("finish", false, (*placement).finish)
	f("remove", false, func(p *placement, _ dirstore.Entry) error { return p.removeIf(true) })
}

// TestWriteDuringExamination: a file that was empty or outdated when it was listed is set aside, if the service writes it just then.
func TestWriteDuringExamination(t *testing.T) {
	for _, name := range []string{"empty", "file"} {
		r := newRig(t, true)
		r.store(dirstore.KindPlain, "old")
		r.wake()
		r.store(dirstore.KindPlain, "replaced")
		p := r.begin()
		must(t, os.WriteFile(filepath.Join(p.tree.data, "empty"), nil, 0o644))
		listed, err := os.Lstat(filepath.Join(p.tree.data, name))
		must(t, err, os.WriteFile(filepath.Join(p.tree.data, name), []byte("a job's"), 0o644), p.examine(name, listed))
		if !slices.Equal(r.aside, []string{"a job's"}) {
			t.Errorf("%s: %q is set aside", name, r.aside)
		}
	}
}

// TestCommitDuringPlacement: the stamp of a database must not cover a commit that came after its examination.
func TestCommitDuringPlacement(t *testing.T) {
	execute := func(path, statements string) *sql.DB {
		db, err := sql.Open("sqlite", path)
		must(t, err)
		_, err = db.Exec(statements)
		must(t, err)
		return db
	}
	for _, mode := range []string{"WAL", "DELETE"} {
		r := newRig(t, true)
		must(t, execute(r.path, "PRAGMA journal_mode="+mode+"; CREATE TABLE t (pad)").Close())
		content, err := os.ReadFile(r.path)
		e := r.store(dirstore.KindDatabase, text(content))
		r.wake()
		p := r.begin()
		must(t, err, p.removeWrong())
		db := execute(r.path, "INSERT INTO t VALUES (1)")
		if err := p.finish(e); err == nil || !strings.Contains(err.Error(), "has written file meanwhile") {
			t.Errorf("%s: the placement ends with %v", mode, err)
		}
		must(t, db.Close())
	}
}

func TestComparisonLastsForOneDay(t *testing.T) {
	var placer Placer
	for age, want := range map[time.Duration]bool{23 * time.Hour: true, 24 * time.Hour: false} {
		placer.compared.Store(string(testKey), time.Now().Add(-age))
		if placer.wasComparedLately(testKey) != want {
			t.Errorf("after %v: want %v", age, want)
		}
	}
}

// TestGuardIsListedFirst, unless no name is: on one ext4 in a thousand, "data" has a lower hash than all that are tried.
func TestGuardIsListedFirst(t *testing.T) {
	r := newRig(t, false)
	r.store(dirstore.KindPlain, "text")
	r.wake()
	guard, isFirst, err := r.begin().guard.find()
	if !isFirst && filepath.Base(guard) != fmt.Sprint(guardPrefix, guardTries) {
		t.Errorf("%q is not listed first: %v", guard, err)
	}
}

func TestLongWakeIsInterrupted(t *testing.T) {
	r := newRig(t, false)
	r.local.Config.IsUnwanted = func([]byte) bool { return true }
	r.store(dirstore.KindPlain, "text")
	p := r.begin()
	p.began = time.Now().Add(-time.Minute)
	if err := p.wake(); !errors.Is(err, localdirs.ErrInterrupted) {
		t.Errorf("the wake ends with %v", err)
	}
}

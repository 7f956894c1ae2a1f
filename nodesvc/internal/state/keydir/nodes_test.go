//go:build linux

package keydir

import (
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/tests/wait"
)

var key = []byte("acme")

// pair is two nodes that share a store. A program uses the directory on the first one.
type pair struct {
	*Directory
	t           *testing.T
	store       *keystate.Store
	here, there *Host
	warnings    []api.FileWarning
	sent        int   // bytes of records
	refusal     error // of the replicas
	program     Program
	witness     Witness
	isImpatient bool // cuts wait for no file to be closed
	isOld       bool // the cluster is below api.AttributesLevel
}

// idle is a program that cannot be stopped.
type idle struct{}

func (idle) Signal(syscall.Signal)      {}
func (idle) IsEnding() bool             { return false }
func (idle) WasTerminated() bool        { return false }
func (idle) MayMap(uint64, string) bool { return false }

func (idle) MayWriteMapped(uint64, string) bool { return false }

func newPair(t *testing.T, change ...func(*localdirs.Config)) *pair {
	return newPairOn(t, "", change...)
}

// newPairOn has the store in a directory, or without one in memory.
func newPairOn(t *testing.T, dir string, change ...func(*localdirs.Config)) *pair {
	store, err := keystate.Open(dir, slog.New(slog.DiscardHandler))
	check(t, err)
	t.Cleanup(func() { check(t, store.Close(), store.CloseFailed()) })
	p := &pair{t: t, store: store, program: idle{}}
	for _, host := range []**Host{&p.here, &p.there} {
		config := localdirs.Config{Root: t.TempDir(), Aside: t.TempDir(), Store: store, Warn: func(w api.FileWarning) { p.warnings = append(p.warnings, w) }}
		config.Audits = audit.New(audit.Config{Aside: config.Aside, Warn: config.Warn, Logger: slog.New(slog.DiscardHandler)}).For(nil)
		for _, change := range change {
			change(&config)
		}
		*host, err = Open(config)
		check(t, err)
		t.Cleanup((*host).Close)
	}
	p.wake()
	t.Cleanup(func() { p.Close() })
	return p
}

func (p *pair) wake() {
	p.t.Helper()
	var err error
	p.Directory, err = p.here.Place(1, key)
	check(p.t, err)
}

// sleep ends the program's life well.
func (p *pair) sleep() {
	p.t.Helper()
	_, err := p.Cut(Cut{Replicate: p.replicate, KeepsAttributes: !p.isOld})
	check(p.t, err)
	p.Sleep()
}

func (p *pair) replicate(records [][]byte) (err error) {
	for i := 0; err == nil && p.refusal == nil && i < len(records); i++ {
		p.sent += len(records[i])
		_, err = p.store.Apply(1, records[i])
	}
	return errors.Join(err, p.refusal)
}

func (p *pair) tryCut() error {
	_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, IsFirst: p.isImpatient, Witness: p.witness, KeepsAttributes: !p.isOld})
	return err
}

// cut returns how many bytes it has replicated.
func (p *pair) cut() int {
	p.t.Helper()
	before := p.sent
	check(p.t, p.tryCut())
	return p.sent - before
}

func (p *pair) at(name string) string { return filepath.Join(p.Path(), name) }

func (p *pair) write(name, content string) {
	p.t.Helper()
	check(p.t, os.MkdirAll(filepath.Dir(p.at(name)), 0o755), os.WriteFile(p.at(name), []byte(content), 0o644))
}

// elsewhere returns the path of the directory on the second node, with what the store has now.
func (p *pair) elsewhere() string {
	p.t.Helper()
	d, err := p.there.Place(1, key)
	check(p.t, err)
	d.Close()
	return d.Path()
}

// wantReplicated makes a cut, and compares the two nodes.
func (p *pair) wantReplicated() {
	p.t.Helper()
	p.cut()
	here, there := describe(p.t, p.Path()), describe(p.t, p.elsewhere())
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(here)), slices.Sorted(maps.Keys(there))) {
		if here[name] != there[name] {
			p.t.Fatalf("%s is %q here, and %q there", name, here[name], there[name])
		}
	}
	if check(p.t, p.audit()); len(p.warnings) > 0 {
		p.t.Fatalf("%+v", p.warnings)
	}
}

// audit takes the steps of all rounds.
func (p *pair) audit() (err error) {
	wait.For(p.t, "the audit to end", func() bool {
		for err = nil; err == nil && p.here.Local.Config.Audits.Waits(p.tree.name()); {
			_, err = p.Audit(p.tryCut, true)
		}
		return !errors.Is(err, audit.ErrLater)
	})
	return err
}

// describe returns what a program can see of each path. Files that end in .db are read with SQLite.
func describe(t *testing.T, root string) map[string]string {
	found, firsts := make(map[string]string), make(map[uint64]string)
	check(t, filepath.WalkDir(root, func(full string, entry fs.DirEntry, err error) error {
		name := strings.TrimPrefix(full, root)
		if _, suffix := dbpath.Split(name); err != nil || name == "" || suffix != "" && strings.HasSuffix(name, ".db"+suffix) {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		target, _ := os.Readlink(full)
		found[name] = fmt.Sprint(info.Mode(), strings.TrimPrefix(target, root))
		if strings.HasSuffix(name, ".db") && info.Mode().IsRegular() {
			found[name] += fmt.Sprint(" rows ", countRows(t, full))
		} else if info.Mode().IsRegular() {
			content, _ := os.ReadFile(full)
			if firsts[filestat.StampOf(info).Inode] == "" {
				firsts[filestat.StampOf(info).Inode] = name
			}
			found[name] += fmt.Sprintf(" %d %.6x %d %s", len(content), sha256.Sum256(content), info.ModTime().UnixNano(), firsts[filestat.StampOf(info).Inode])
		}
		return nil
	}))
	return found
}

func connect(t *testing.T, path, statements string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(30000)&_pragma=synchronous(off)")
	check(t, err)
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.Exec(statements)
	check(t, err)
	return db
}

const insertRow = "CREATE TABLE IF NOT EXISTS t (pad); INSERT INTO t VALUES (randomblob(3000));"

// countRows reads a copy, so that no connection changes the file.
func countRows(t *testing.T, path string) (rows int) {
	t.Helper()
	dir, err := os.MkdirTemp("", "")
	check(t, err)
	defer os.RemoveAll(dir)
	for _, suffix := range []string{"", "-wal", "-journal"} {
		if content, err := os.ReadFile(path + suffix); err == nil {
			check(t, os.WriteFile(dir+"/db"+suffix, content, 0o600))
		}
	}
	db := connect(t, dir+"/db", "CREATE TABLE IF NOT EXISTS t (pad)")
	var verdict string
	check(t, db.QueryRow("PRAGMA integrity_check").Scan(&verdict), db.QueryRow("SELECT count(*) FROM t").Scan(&rows), db.Close())
	if verdict != "ok" {
		t.Fatalf("%s: %s", path, verdict)
	}
	return rows
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// connectLarge creates a database in WAL mode with one row and 5 MiB of noise. With the race detector, randomblob takes seconds for that.
func connectLarge(t *testing.T, path string) *sql.DB {
	t.Helper()
	db := connect(t, path, "PRAGMA journal_mode=WAL")
	_, err := db.Exec("CREATE TABLE filler AS SELECT ?;"+insertRow, []byte(noise(5<<20)))
	check(t, err)
	return db
}

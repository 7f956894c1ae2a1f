//go:build linux

package keydir

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

func noise(size int) string {
	data := make([]byte, size)
	rand.Read(data)
	return string(data)
}

// TestCutSendsOnlyChanges: what a cut sends does not grow with the file, nor with the number of files.
func TestCutSendsOnlyChanges(t *testing.T) {
	tier.Long(t)
	p := newPair(t, func(c *localdirs.Config) { c.AppendOnly = localdirs.Patterns{"*.log"} })
	for i := range 1500 { // more than one record has
		p.write(fmt.Sprint("many/", i), noise(3000))
	}
	p.write("large", noise(9<<20))
	p.write("old.log", noise(1<<20))
	db := connectLarge(t, p.at("app.db"))
	p.wantReplicated()
	f := func(what string, sentMax int, change func() error) {
		t.Helper()
		check(t, change())
		if sent := p.cut(); sent > sentMax {
			t.Errorf("%s: %d bytes", what, sent)
		}
	}
	patch := func(name string, flags int) error {
		file, err := os.OpenFile(p.at(name), os.O_WRONLY|flags, 0)
		check(t, err)
		_, err = file.WriteString("hello")
		return errors.Join(err, file.Close())
	}
	f("nothing", 0, func() error { return nil })
	f("a read", 0, func() error { _, err := os.ReadFile(p.at("large")); return err })
	f("a lock that comes and goes", 0, func() error { return errors.Join(os.Mkdir(p.at("lock"), 0o700), os.Remove(p.at("lock"))) })
	f("an overwrite", 500, func() error { return patch("large", 0) })
	f("an append", 500, func() error { return patch("old.log", os.O_APPEND) })
	f("a rotation", 9000, func() error {
		return errors.Join(os.Rename(p.at("old.log"), p.at("old.1")), os.WriteFile(p.at("old.log"), nil, 0o600))
	})
	f("a rename", 9000, func() error { return os.Rename(p.at("large"), p.at("many/large")) })
	f("a rename of a directory", 200_000, func() error { return os.Rename(p.at("many"), p.at("more")) })
	f("a row", 15_000, func() error { _, err := db.Exec(insertRow); return err })
	p.wantReplicated()
	check(t, os.RemoveAll(p.at("more")))
	p.wantReplicated()
	p.expire(0)
	stored, err := p.here.Local.Stored(1, key)
	check(t, err)
	defer stored.Close()
	if ids, err := stored.Files.IDs(); err != nil || len(ids) != 3 {
		t.Errorf("the store has the files %v (%v), want the index and two", ids, err)
	}
}

// busyProgram adds uploads and their rows, removes rows and their uploads, and rewrites a page that must never be seen empty.
const busyProgram = `
import os, sqlite3, sys, threading
def work(name):
    db = sqlite3.connect("app.db", timeout=30, isolation_level=None)
    db.execute("PRAGMA synchronous=OFF")
    for n in range(10**9):
        os.makedirs(f"uploads/{name}{n}")
        with open(f"uploads/{name}{n}/file", "w") as file: file.write("x" * 9000)
        db.execute("INSERT INTO t VALUES (?)", [f"{name}{n}"])
        if n > 2:
            db.execute("DELETE FROM t WHERE pad = ?", [f"{name}{n - 3}"])
            os.remove(f"uploads/{name}{n - 3}/file")
            os.rmdir(f"uploads/{name}{n - 3}")
        with open(name, "w") as file: file.write("y" * 20000)
sqlite3.connect("app.db").executescript(f"PRAGMA journal_mode={sys.argv[1]}; CREATE TABLE t (pad)")
for name in "ab":
    with open(name, "w") as file: file.write("y" * 20000)
print(flush=True)
input()
for name in "ab": threading.Thread(target=work, args=[name]).start()
`

// TestCutIsOneMoment: while a program writes without a pause, no cut has a row without its upload, or a file that is half rewritten.
func TestCutIsOneMoment(t *testing.T) {
	for _, mode := range []string{"WAL", "DELETE"} {
		t.Run(mode, func(t *testing.T) {
			p, child := newPair(t), exec.Command(cluster.Python(t), "-c", busyProgram, mode)
			child.Dir, child.Stderr = p.Path(), os.Stderr
			input, _ := child.StdinPipe()
			output, _ := child.StdoutPipe()
			program, err := process.Start(child)
			check(t, err)
			defer program.Kill()
			_, err = bufio.NewReader(output).ReadByte()
			check(t, err)
			p.program = program
			p.cut()
			_, _ = fmt.Fprintln(input)
			for rows := 0; rows < tier.Size(30, 300); {
				p.cut()
				rows += checkUploads(t, p.elsewhere())
				p.warnings = nil
			}
		})
	}
}

func checkUploads(t *testing.T, dir string) (rows int) {
	copied := filepath.Join(t.TempDir(), "db")
	content, err := os.ReadFile(dir + "/app.db")
	check(t, err, os.WriteFile(copied, content, 0o600))
	db := connect(t, copied, "SELECT 1")
	defer db.Close()
	var names string
	check(t, db.QueryRow("SELECT count(*), coalesce(group_concat('uploads/' || pad || '/file', ' '), '') FROM t").Scan(&rows, &names))
	for name := range strings.FieldsSeq(names + " a b") {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Size() != 9000 && info.Size() != 20000 {
			t.Fatalf("%s: %v, %v", name, info, err)
		}
	}
	return rows
}

// TestRefusals: what cannot be kept fails the cut, with its name and a remedy. With --exclude it may stay.
func TestRefusals(t *testing.T) {
	f := func(name, reason string, create func(p *pair, path string) error) {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, func(c *localdirs.Config) { c.Exclude = localdirs.Patterns{"cache/"} })
			p.write("cache/file", "")
			check(t, create(p, p.at("cache/it")))
			p.cut()
			check(t, create(p, p.at("it")))
			refusal, isRefusal := errors.AsType[*localdirs.Refusal](p.tryCut())
			if !isRefusal || !strings.HasPrefix(refusal.Path, "it") || !strings.Contains(refusal.Error(), reason) || refusal.Remedy == "" {
				t.Errorf("got %v, want %q", refusal, reason)
			}
		})
	}
	f("absolute link", "outside", func(_ *pair, path string) error { return os.Symlink("/etc/passwd", path) })
	f("relative link", "outside", func(_ *pair, path string) error { return os.Symlink("../../stamps", path) })
	f("hard link", "hard link", func(p *pair, path string) error {
		return errors.Join(os.WriteFile(path, nil, 0o600), os.Link(path, filepath.Join(p.t.TempDir(), "other")))
	})
	f("long path", "1024 bytes", func(_ *pair, path string) error {
		return os.MkdirAll(path+strings.Repeat("/"+strings.Repeat("x", 200), 6), 0o700)
	})
}

// TestNoLinkIsFollowed: a log that is a link does not bring another key's rows.
func TestNoLinkIsFollowed(t *testing.T) {
	p, other := newPair(t), filepath.Join(t.TempDir(), "other.db")
	connect(t, other, "PRAGMA journal_mode=WAL;"+strings.Repeat(insertRow, 3))
	check(t, connect(t, p.at("app.db"), "PRAGMA journal_mode=WAL;"+insertRow).Close())
	p.cut()
	check(t, os.Symlink(other+"-wal", p.at("app.db-wal")), syscall.Mkfifo(p.at("app.db-journal"), 0o600))
	if err := p.tryCut(); !errors.As(err, new(*localdirs.Refusal)) || countRows(t, p.elsewhere()+"/app.db") != 1 {
		t.Error(err)
	}
}

// TestUploadedDatabase: a header does not make a database. Nothing in such a file is changed or checked.
func TestUploadedDatabase(t *testing.T) {
	p := newPair(t)
	content := "SQLite format 3\x00\x10\x00\x02\x02" + noise(10_000)
	p.write("upload", content)
	p.write("upload-wal", "not a log")
	p.wantReplicated()

	source := filepath.Join(t.TempDir(), "live.db")
	connect(t, source, "PRAGMA journal_mode=WAL;"+insertRow)
	for _, suffix := range []string{"", "-wal", "-shm"} {
		content, err := os.ReadFile(source + suffix)
		check(t, err)
		p.write("backup"+suffix, string(content))
		p.write("profile"+suffix, string(content))
		p.wantReplicated()
	}
	check(t, os.Rename(p.at("profile-wal"), p.at("profile-journal")), os.Truncate(p.at("profile-journal"), 0))
	p.wantReplicated()
	p.Sleep()
	p.wake()
	for _, name := range []string{"backup-wal", "backup-shm", "profile-journal"} {
		for _, dir := range []string{p.Path(), p.elsewhere()} {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Error(err)
			}
		}
	}
}

// TestDamagedDatabase: garbage in a database does not replace what the replicas have.
func TestDamagedDatabase(t *testing.T) {
	p := newPair(t)
	check(t, connect(t, p.at("app.db"), insertRow).Close())
	p.cut()
	file, err := os.OpenFile(p.at("app.db"), os.O_WRONLY, 0)
	check(t, err)
	_, err = file.WriteAt([]byte(noise(5000)), 0)
	check(t, err, file.Close())
	if err := p.tryCut(); !errors.As(err, new(*localdirs.Refusal)) || !strings.Contains(err.Error(), "app.db") || strings.Contains(err.Error(), "/proc") {
		t.Error(err)
	}
}

// TestPlace: a directory that is not what the store has is put right. Bytes that were never replicated are kept.
func TestPlace(t *testing.T) {
	f := func(name string, kind api.FileWarningKind, keepsCache bool, change func(p *pair)) {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, func(c *localdirs.Config) { c.Exclude = localdirs.Patterns{"*.cache"} })
			p.write("dir/page", "first")
			p.write("a.cache", "")
			check(t, connect(t, p.at("app.db"), insertRow).Close())
			p.cut()
			change(p)
			p.wake()
			if _, err := os.Stat(p.at("a.cache")); (err == nil) != keepsCache {
				t.Errorf("the cache: %v", err)
			}
			if kind != "" {
				if len(p.warnings) != 1 || p.warnings[0].Kind != kind || p.warnings[0].Path != p.at("dir/page") {
					t.Fatalf("%+v", p.warnings)
				}
				if kept, err := os.ReadFile(p.warnings[0].KeptAt); string(kept) != "other" {
					t.Errorf("%q, %v", kept, err)
				}
				p.warnings = nil
			}
			_ = os.Remove(p.at("a.cache"))
			if p.wantReplicated(); p.cut() != 0 {
				t.Error("the directory differs from the store")
			}
		})
	}
	f("slept", "", true, (*pair).sleep)
	f("the sidecar was killed", "", true, func(p *pair) { p.Close() })
	f("with a write", api.FileSetAside, false, func(p *pair) { p.write("dir/page", "other"); p.Close() })
	f("written while asleep", api.FileSetAside, false, func(p *pair) { p.sleep(); p.write("dir/page", "other") })
	f("undone", "", false, func(p *pair) {
		p.write("dir/page", "other")
		p.write("new/file", "other")
		p.Close()
		check(p.t, p.here.Placer.Clean(1, key, place.Leftovers{Discard: true}))
	})
	f("changed elsewhere", "", false, func(p *pair) {
		p.Close()
		d, err := p.there.Place(1, key)
		check(p.t, err, os.WriteFile(d.Path()+"/dir/page", []byte("newer"), 0o600), connect(p.t, d.Path()+"/app.db", insertRow).Close())
		_, err = d.Cut(Cut{Replicate: p.replicate})
		d.Sleep()
		if check(p.t, err); !errors.Is(p.Check(), localdirs.ErrOutdated) {
			p.t.Error("the first node has not noticed")
		}
	})
}

// TestAppendOnlyIsOverwritten: a false declaration is found out when the program has stopped, and loses nothing then.
func TestAppendOnlyIsOverwritten(t *testing.T) {
	p := newPair(t, func(c *localdirs.Config) { c.AppendOnly = localdirs.Patterns{"*.log"} })
	p.write("a.log", noise(20_000))
	p.cut()
	p.write("a.log", noise(20_000))
	p.cut()
	p.sleep()
	if len(p.warnings) != 1 || !strings.Contains(p.warnings[0].Remedy, "--append-only") {
		t.Fatalf("%+v", p.warnings)
	}
	p.warnings = nil
	p.wake()
	p.wantReplicated()
}

// TestFileStaysOpen: one cut waits for a file that is overwritten and not closed. Later ones do not.
func TestFileStaysOpen(t *testing.T) {
	p := newPair(t)
	p.write("state", "first")
	p.cut()
	file, err := os.OpenFile(p.at("state"), os.O_WRONLY|os.O_TRUNC, 0)
	check(t, err)
	defer file.Close()
	began := time.Now()
	if p.wantReplicated(); time.Since(began) < patience {
		t.Error("the cut has not waited")
	}
	_, err = file.WriteString("second")
	check(t, err)
	if p.wantReplicated(); !p.baseline.writers["state"].IsLasting {
		t.Error("the next cut has waited, too")
	}
}

// TestLargeFileStaysOpen: it is replicated although it is overwritten in place, and the log says once what it costs. It keeps its hole.
func TestLargeFileStaysOpen(t *testing.T) {
	var log strings.Builder
	p := newPair(t, func(c *localdirs.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	file, err := os.Create(p.at("table"))
	check(t, err, file.Truncate(slowSize+1))
	defer file.Close()
	p.cut()
	for _, header := range []string{"one", "two"} {
		_, err := file.WriteAt([]byte(header), 0)
		check(t, err)
		p.cut()
	}
	content, err := os.ReadFile(p.elsewhere() + "/table")
	info, statErr := os.Stat(p.elsewhere() + "/table")
	if check(t, err, statErr); len(content) != slowSize+1 || string(content[:3]) != "two" || strings.Count(log.String(), "/table") != 1 {
		t.Errorf("the copy has %d bytes, and begins with %.3q; the log: %s", len(content), content, &log)
	}
	if blocks := info.Sys().(*syscall.Stat_t).Blocks; blocks*512 > slowSize/8 {
		t.Errorf("the copy takes %d blocks", blocks)
	}
}

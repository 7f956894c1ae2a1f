package filewarnings

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
)

// fixture is a list in a temporary directory. Its clock is that of a synctest bubble.
type fixture struct {
	*List
	t   *testing.T
	dir string
	log bytes.Buffer
}

func withList(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, dir: t.TempDir()}
		f.open()
		defer func() { f.Close() }()
		test(f)
	})
}

func (f *fixture) open() {
	f.List = Open(Config{File: f.path("warnings"), Aside: f.path("aside"), Logger: slog.New(slog.NewTextHandler(&f.log, nil))})
}

func (f *fixture) restart() {
	f.Close()
	f.open()
}

func (f *fixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fixture) create(name string) string {
	f.t.Helper()
	path := f.path(name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		f.t.Fatal(err)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		f.t.Fatal(err)
	}
	return path
}

func (f *fixture) remove(name string) {
	f.t.Helper()
	if err := os.RemoveAll(f.path(name)); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) unmatched(path string) {
	f.Warn(api.FileWarning{Kind: api.FileUnmatched, Path: path, Reason: "no pattern", Remedy: "use --local"})
}

func (f *fixture) setAside(name string) {
	f.Warn(api.FileWarning{Kind: api.FileSetAside, Path: f.path(name), KeptAt: f.create("aside/" + name), Reason: "in the way", Remedy: "look"})
}

// expect lets one round of checks pass, and compares the numbers in the report.
func (f *fixture) expect(want string) {
	f.t.Helper()
	time.Sleep(checkInterval)
	synctest.Wait()
	var got []string
	for _, count := range f.Report().Kinds {
		got = append(got, fmt.Sprintf("%s: %v", count.Kind, count))
	}
	if strings.Join(got, ", ") != want {
		f.t.Errorf("the report has %q, want %q", got, want)
	}
}

func (f *fixture) expectLines(text string, want int) {
	f.t.Helper()
	synctest.Wait()
	if got := strings.Count(f.log.String(), text); got != want {
		f.t.Errorf("the log has %q %d times, want %d", text, got, want)
	}
}

func TestWarningLastsAsLongAsItsFile(t *testing.T) {
	withList(t, func(f *fixture) {
		path := f.create("app.log")
		var writers sync.WaitGroup
		for range 4 {
			writers.Go(func() {
				for range 1000 {
					f.unmatched(path)
				}
			})
		}
		writers.Wait()
		f.setAside("ann.db")
		f.expectLines(`level=WARN msg="a file is not replicated" kind=unmatched path=`+path+` kept_at="" reason="no pattern" remedy="use --local"`, 1)
		f.expectLines("kept_at="+f.path("aside/ann.db"), 1)
		f.expect("set_aside: 1 file, unmatched: 1 file")
		before := f.Report()
		f.unmatched(path)
		if f.expect("set_aside: 1 file, unmatched: 1 file"); f.Report() != before || f.Total(api.FileUnmatched) != 1 {
			t.Errorf("a repeated warning has changed the report, or the total of %d", f.Total(api.FileUnmatched))
		}
		f.remove("app.log")
		f.expect("set_aside: 1 file")
		f.remove("aside/ann.db")
		if f.expect(""); !f.isIdle() {
			t.Error("an empty list has work")
		}
	})
}

func TestTemporaryFileIsOnlyLogged(t *testing.T) {
	withList(t, func(f *fixture) {
		for range 3 {
			f.unmatched(f.create("upload.tmp"))
			if report := f.Report(); len(report.Kinds) > 0 {
				t.Errorf("reported at once: %v", report)
			}
			f.remove("upload.tmp")
			f.expect("")
		}
		f.expectLines("upload.tmp", 1)
		if !isGone(f.path("warnings")) {
			t.Error("the list was saved")
		}
	})
}

func TestManyFilesDoNotHideOthers(t *testing.T) {
	tier.Long(t)
	withList(t, func(f *fixture) {
		const many = 3 * rememberedMax
		for i := range many {
			name := fmt.Sprintf("uploads/%d.png", i)
			if i < filesMax {
				f.create(name)
			}
			f.unmatched(f.path(name))
		}
		f.unmatched(f.create("uploads/index.json"))
		f.unmatched(f.create("avatars/1.png"))
		f.expectLines("a file is not replicated", 1+linesMax+2)
		f.expect("unmatched: more than 1002 files")
		if examples := fmt.Sprint(f.Report().Examples); !strings.Contains(examples, "index.json") || !strings.Contains(examples, "avatars") {
			t.Errorf("the examples are %s", examples)
		}
		if size := len(f.List.log.recent) + len(f.List.log.older); size > 2*rememberedMax || f.Total(api.FileUnmatched) != many+2 {
			t.Errorf("%d hashes, %d warnings", size, f.Total(api.FileUnmatched))
		}
		time.Sleep(linesWindow)
		f.expectLines(fmt.Sprintf("files=%d ", many-1-linesMax), 1)
		f.restart()
		f.expect("unmatched: more than 1001 files")
		f.remove("uploads")
		f.expect("unmatched: 1 file")
	})
}

func TestLoggedAgainAfterRestart(t *testing.T) {
	withList(t, func(f *fixture) {
		f.unmatched(f.create("users.db"))
		f.restart()
		f.unmatched(f.path("users.db"))
		f.unmatched(f.path("users.db"))
		f.expectLines("users.db", 2)
	})
}

// TestWarningsAboutFilesThatStay: a database stays at its path after the remedy, so its warning ends in other ways.
func TestWarningsAboutFilesThatStay(t *testing.T) {
	withList(t, func(f *fixture) {
		f.Warn(api.FileWarning{Kind: api.FileSetAside, Path: f.create("ann.db")})
		f.Warn(api.FileWarning{Kind: api.FileSetAside, Path: f.create("bob.db")})
		f.Warn(api.FileWarning{Kind: api.FileUnwatched, Path: f.create("eve.db")})
		f.setAside("ann.db")
		f.expect("set_aside: 2 files, unwatched: 1 file")
		f.End(f.path("bob.db"))
		f.End(f.path("ann.db"))
		f.restart()
		f.expect("set_aside: 1 file")
	})
}

func TestManyDirectoriesAreLoggedAndLimited(t *testing.T) {
	withList(t, func(f *fixture) {
		for i := range 2 * filesFinalMax {
			f.unmatched(f.path(fmt.Sprintf("%d/x", i)))
		}
		f.expectLines("a file is not replicated", 2*filesFinalMax)
		if len(f.files.entries) != filesFinalMax || len(f.files.groups) != filesFinalMax {
			t.Errorf("%d entries in %d groups", len(f.files.entries), len(f.files.groups))
		}
	})
}

// TestEverySetAsideFileIsNamed: also those for which the table has no room are logged, and reported after the others.
func TestEverySetAsideFileIsNamed(t *testing.T) {
	withList(t, func(f *fixture) {
		for i := range filesMax + 3 {
			f.setAside(fmt.Sprintf("%d.db", i))
		}
		f.expectLines("kind=set_aside", filesMax+3)
		f.expect("set_aside: more than 1000 files")
		for i := range filesMax {
			f.remove(fmt.Sprintf("aside/%d.db", i))
		}
		f.expect("set_aside: 3 files")
	})
}

func TestRestart(t *testing.T) {
	withList(t, func(f *fixture) {
		f.unmatched(f.create("caf\xe9\n.txt"))
		f.unmatched(f.create("cache.bin"))
		f.unmatched(f.create("removed.txt"))
		f.Warn(api.FileWarning{Kind: api.FileDamaged, Path: f.path("ann.db"), KeptAt: f.create("aside/ann.db.1")})
		f.create("aside/ann.db.1-wal")
		f.Close()
		f.remove("removed.txt")
		f.open()
		f.expect("damaged: 1 file, unmatched: 2 files")
		f.Drop(func(w api.FileWarning) bool { return w.Path == f.path("cache.bin") })
		f.restart()
		f.expect("damaged: 1 file, unmatched: 1 file")
		if got := f.Report().Examples[1]; got.Path != f.path(`caf\xe9\n.txt`) || got.Remedy != "use --local" {
			t.Errorf("%+v", got)
		}
		f.create("warnings") // empties it
		f.restart()
		f.expectLines("cannot read the saved warnings", 1)
		f.expect("set_aside: 1 file")
	})
}

func TestSavedWithoutClose(t *testing.T) {
	withList(t, func(f *fixture) {
		f.unmatched(f.create("users.db"))
		f.expect("unmatched: 1 file")
		killed := f.List
		defer killed.Close()
		f.open()
		f.expect("unmatched: 1 file")
	})
}

// TestExamplesShowEachRemedy: many outdated files do not hide a later one with writes.
func TestExamplesShowEachRemedy(t *testing.T) {
	withList(t, func(f *fixture) {
		for i := range 23 {
			f.setAside(fmt.Sprint(i, ".db"))
		}
		f.Warn(api.FileWarning{Kind: api.FileSetAside, Path: f.path("job.db"), KeptAt: f.create("aside/job.db"), Reason: "written", Remedy: "save it"})
		f.expect("set_aside: 24 files")
		if examples := f.Report().Examples; examples[1].Reason != "written" {
			t.Errorf("the examples are %+v", examples)
		}
	})
}

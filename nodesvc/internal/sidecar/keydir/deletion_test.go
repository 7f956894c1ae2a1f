//go:build linux

package keydir

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// withFiles runs a test in a bubble, with a pair whose program is idle, and the names of its files.
func withFiles(t *testing.T, test func(t *testing.T, p *pair, names []string)) {
	synctest.Test(t, func(t *testing.T) {
		p, names := newPair(t), []string{}
		p.here.watches.Stop() // the bubble's time stands still while a goroutine waits for events
		p.there.watches.Stop()
		for i := range 3 * fewMax {
			names = append(names, fmt.Sprint("uploads/", i))
			p.write(names[i], "upload")
		}
		p.cut()
		p.Ready()
		test(t, p, names)
	})
}

// request has the program do something in a request, and returns the error of the response's cut.
func (p *pair) request(mayWrite bool, do func()) error {
	work := p.Begin()
	defer work.End()
	do()
	work.Respond(mayWrite)
	_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, IsAwaited: true})
	return err
}

func (p *pair) wantStoredFiles(want int) {
	p.t.Helper()
	if got := p.index.inside["uploads"]; got != want {
		p.t.Fatalf("the replicas have %d files, want %d", got, want)
	}
}

// TestWriteAfterAnOlderCopy: the request's write would give the file a new time.
func TestWriteAfterAnOlderCopy(t *testing.T) {
	withFiles(t, func(t *testing.T, p *pair, names []string) {
		if time.Sleep(time.Second); p.Recheck() {
			t.Fatal("a cut is due without a change")
		}
		p.write(names[0], "former")
		if check(t, os.Chtimes(p.at(names[0]), time.Time{}, time.Unix(1e9, 0))); !p.Recheck() {
			t.Fatal("no cut is due before the request")
		}
		time.Sleep(time.Millisecond)
		if p.cut(); len(p.warnings) != 1 || p.Recheck() {
			t.Errorf("after the cut: %+v", p.warnings)
		}
	})
}

// TestRemovalOfTheDirectory: however slow rm is and whatever requests come, each file stays with the replicas, or is kept.
func TestRemovalOfTheDirectory(t *testing.T) {
	f := func(what string, pause time.Duration, lostMax int, cut func(p *pair) error) {
		t.Run(what, func(t *testing.T) {
			withFiles(t, func(t *testing.T, p *pair, names []string) {
				var err error
				go func() {
					for _, name := range names {
						time.Sleep(pause)
						check(t, os.Remove(p.at(name)))
					}
					check(t, os.RemoveAll(p.Path()))
				}()
				for began := time.Now(); err == nil && time.Since(began) < time.Minute; time.Sleep(pause / 3) {
					err = cut(p)
				}
				if !errors.Is(err, ErrReplaced) {
					t.Fatalf("the cuts end with %v", err)
				}
				p.warnings = slices.DeleteFunc(p.warnings, func(w api.FileWarning) bool { return w.Reason == ErrReplaced.Error() })
				lost := len(names) - p.index.inside["uploads"]
				if p.wantKept(api.FileHealed, "upload", names[:lost]...); lost > lostMax {
					t.Errorf("the replicas have lost %d files", lost)
				}
			})
		})
	}
	read := func(p *pair) error { return p.request(false, func() {}) }
	write := func(p *pair) error {
		return p.request(true, func() { _ = os.WriteFile(p.at("new"), []byte(noise(9)), 0o600) })
	}
	f("in the background", time.Second, 0, (*pair).tryCut)
	f("beside reads", 20*time.Millisecond, 0, read)
	f("beside reads, for long", 200*time.Millisecond, 0, read)
	f("beside writes", 20*time.Millisecond, 1, write)
	f("beside writes, for long", 200*time.Millisecond, 3*fewMax, write)
}

// TestRemovalThatRequestsExplain: each file goes during a request, and only the end shows that it was rm.
func TestRemovalThatRequestsExplain(t *testing.T) {
	withFiles(t, func(t *testing.T, p *pair, names []string) {
		check(t, p.request(true, func() { p.write("large", noise(earlyBytesMax+1)) }))
		for range 2 * fewMax { // the program's own deletions must not use up the room
			check(t, p.request(true, func() { p.write("cache", noise(earlyBytesMax/fewMax)) }))
			check(t, p.request(true, func() { check(t, os.Remove(p.at("cache"))) }))
		}
		for i, name := range append(names, "large") {
			check(t, p.request(true, func() {
				if check(t, os.Remove(p.at(name))); i == 1 { // it begins two files again, of which one has gone in the request before
					p.write(names[0], "new")
					p.write(names[1], "new")
				}
			}))
		}
		check(t, os.RemoveAll(p.Path()))
		if err := p.tryCut(); !errors.Is(err, ErrReplaced) {
			t.Fatalf("the cut ends with %v", err)
		}
		if !slices.ContainsFunc(p.warnings, func(w api.FileWarning) bool { return w.Path == p.at("large") && strings.Contains(w.Remedy, "archive") }) {
			t.Errorf("the large file is not named: %+v", p.warnings)
		}
		p.warnings = slices.DeleteFunc(p.warnings, func(w api.FileWarning) bool { return !strings.HasPrefix(w.Path, p.at("uploads")) })
		p.wantKept(api.FileHealed, "upload", names...)
	})
}

// TestFoiledRemoval: rm leaves the directory, because a request has made a file in it.
func TestFoiledRemoval(t *testing.T) {
	withFiles(t, func(t *testing.T, p *pair, names []string) {
		check(t, os.RemoveAll(p.at("uploads")))
		if err := p.request(true, func() { p.write(names[0], "again") }); !errors.Is(err, ErrReplaced) {
			t.Errorf("the cut ends with %v", err)
		}
		p.wantStoredFiles(len(names))
	})
}

// TestRemovalDuringRequest: rm cannot remove the directory, because the request has made a file.
func TestRemovalDuringRequest(t *testing.T) {
	withFiles(t, func(t *testing.T, p *pair, names []string) {
		check(t, p.request(true, func() {
			check(t, os.RemoveAll(p.at("uploads")))
			p.write("uploads/new", "another")
		}))
		p.wantKept(api.FileHealed, "upload", names...)
	})
}

// TestOlderFileIsMovedIn: as rsync does it, by way of a temporary file.
func TestOlderFileIsMovedIn(t *testing.T) {
	withFiles(t, func(t *testing.T, p *pair, names []string) {
		time.Sleep(time.Second)
		p.write("temporary", "former")
		check(t, os.Chtimes(p.at("temporary"), time.Time{}, time.Unix(1e9, 0)), os.Rename(p.at("temporary"), p.at(names[0])))
		p.cut()
		p.wantKept(api.FileHealed, "upload", names[0])
	})
}

// TestProgramDeletes: a request does not wait for a few deletions, and may delete all files. Nothing is kept.
func TestProgramDeletes(t *testing.T) {
	withFiles(t, func(t *testing.T, p *pair, names []string) {
		began := time.Now()
		for _, name := range names[:fewMax+2] {
			check(t, p.request(true, func() { check(t, os.Remove(p.at(name))) }))
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the requests have waited for %v", waited)
		}
		check(t, p.request(true, func() { check(t, os.RemoveAll(p.at("uploads"))) }))
		time.Sleep(time.Second)
		p.write("lock of a timer", "pid")
		p.cut()
		time.Sleep(time.Second)
		check(t, os.Remove(p.at("lock of a timer")))
		p.cut()
		p.wantStoredFiles(0)
		p.wantReplicated()
	})
}

// TestLongDeletionInRequest: it delays other responses for a limited time.
func TestLongDeletionInRequest(t *testing.T) {
	withFiles(t, func(t *testing.T, p *pair, names []string) {
		work, ended := p.Begin(), make(chan struct{})
		go func() {
			defer close(ended)
			for i, name := range names {
				if check(t, os.Remove(p.at(name))); i > fewMax {
					time.Sleep(quietAwaited - deletionPause)
				}
			}
		}()
		synctest.Wait()
		began := time.Now()
		if check(t, p.request(false, func() {})); time.Since(began) < delayMax || time.Since(began) > delayMax+quietAwaited {
			t.Errorf("the response has waited for %v", time.Since(began))
		}
		<-ended
		work.End()
		p.wantReplicated()
	})
}

// TestDoubtfulDeletion: what goes under an idle program is deleted on the replicas, and kept once.
func TestDoubtfulDeletion(t *testing.T) {
	for _, count := range []int{1, 3 * fewMax} {
		withFiles(t, func(t *testing.T, p *pair, names []string) {
			for _, name := range names[:count] {
				check(t, os.Remove(p.at(name)))
			}
			p.refusal = api.NewProblem(api.CodeTooFewInSync, "")
			if err := p.request(false, func() {}); err == nil {
				t.Error("the replicas have not refused")
			}
			p.refusal = nil
			check(t, p.request(false, func() {}))
			p.wantStoredFiles(len(names) - count)
			p.wantKept(api.FileHealed, "upload", names[:count]...)
		})
	}
}

// TestFileIsMadeAgain: it has gone between two requests, and the second one begins it afresh.
func TestFileIsMadeAgain(t *testing.T) {
	withFiles(t, func(t *testing.T, p *pair, names []string) {
		check(t, p.request(true, func() {}), os.Remove(p.at(names[0])))
		check(t, p.request(true, func() { p.write(names[0], "afresh") }))
		p.wantKept(api.FileHealed, "upload", names[0])
	})
}

// TestOpenDatabaseIsDeleted: its next commits would be acknowledged, and be in no file.
func TestOpenDatabaseIsDeleted(t *testing.T) {
	for _, mode := range []string{"WAL", "DELETE", "OFF"} {
		p := newPair(t)
		db := connect(t, p.at("a.db"), "PRAGMA journal_mode="+mode+";"+insertRow)
		p.isImpatient = true
		p.cut()
		p.cut() // without a journal, the first one finds that the program keeps the file open
		p.Ready()
		check(t, os.Remove(p.at("a.db")))
		err := p.tryCut() // a later cut would not know that it was open
		_ = db.Close()
		if p.wantStoreWins(err); countRows(t, p.at("a.db")) != 1 {
			t.Errorf("%s: the database is not put back", mode)
		}
	}
}

//go:build linux

package keydir

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// newSleeper returns an audited directory with each kind of path, whose key sleeps.
func newSleeper(t *testing.T, change ...func(*localdirs.Config)) *pair {
	p := newPair(t, append(change, func(c *localdirs.Config) { c.Exclude = localdirs.Patterns{"cache/"} })...)
	p.write("a/plain", noise(300_000))
	p.write("empty", "")
	p.write("first", "linked")
	check(t, os.Link(p.at("first"), p.at("second")), os.Symlink("a/plain", p.at("link")), os.Symlink(p.at("first"), p.at("absolute")))
	connect(t, p.at("wal.db"), "PRAGMA journal_mode=WAL;"+insertRow).Close()
	connect(t, p.at("persist.db"), "PRAGMA journal_mode=PERSIST;"+insertRow).Close()
	p.cut()
	p.Tidy()
	check(t, p.audit())
	p.sleep()
	return p
}

func (p *pair) evict() error { return p.here.Placer.Evict(p.t.Context(), 1, key) }

// wantAwake wakes the key, which must have these files, without a word to the operator.
func (p *pair) wantAwake(want map[string]string) {
	p.t.Helper()
	p.wake()
	if got := describe(p.t, p.Path()); !maps.Equal(got, want) {
		p.t.Errorf("got %v, want %v", got, want)
	}
	p.wantReplicated()
}

func TestEvict(t *testing.T) {
	p := newSleeper(t)
	want := describe(t, p.Path())
	p.write("cache/page", "excluded")
	check(t, syscall.Mkfifo(p.at("pipe"), 0o600), p.evict())
	if files, err := p.here.Files(1); len(files) > 0 || err != nil || !p.here.Placer.SleptAt(1, key).IsZero() {
		t.Fatalf("%v is left, %v", files, err)
	}
	p.wantAwake(want)
}

func TestEvictNeedsProof(t *testing.T) {
	f := func(name string, change func(p *pair)) {
		t.Run(name, func(t *testing.T) {
			p := newSleeper(t)
			change(p)
			before, stamps := describe(t, p.Path()), filestat.ReadStamps(p.baseline.stamps.Path, key, p.here.Local.Boot).Files
			if err := p.evict(); err == nil || errors.Is(err, place.ErrUnaudited) != (name == "unaudited" || name == "rebooted") {
				t.Fatalf("got %v", err)
			}
			if !maps.Equal(before, describe(t, p.Path())) || !maps.Equal(stamps, filestat.ReadStamps(p.baseline.stamps.Path, key, p.here.Local.Boot).Files) {
				t.Error("the directory has changed")
			}
		})
	}
	f("new file", func(p *pair) { p.write("a/new", "bytes") })
	f("new directory", func(p *pair) { check(p.t, os.Mkdir(p.at("new"), 0o700)) })
	f("longer", func(p *pair) { p.write("empty", "bytes") })
	f("other bytes", func(p *pair) { p.write("first", "LINKED") })
	f("other link", func(p *pair) { check(p.t, os.Remove(p.at("link")), os.Symlink("first", p.at("link"))) })
	f("commit in a log", func(p *pair) { connect(p.t, p.at("wal.db"), insertRow) })
	f("vanished", func(p *pair) { check(p.t, os.Remove(p.at("a/plain"))) })
	f("store lacks it", func(p *pair) { check(p.t, p.store.Drop(1)) })
	f("rebooted", func(p *pair) { p.here.Local.Boot = "another" })
	f("unaudited", func(p *pair) {
		p.wake()
		p.write("late", "bytes")
		p.sleep()
	})
}

func TestEvictIsCancelled(t *testing.T) {
	p := newSleeper(t)
	want := describe(t, p.Path())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.here.Placer.Evict(ctx, 1, key); !errors.Is(err, context.Canceled) || !maps.Equal(describe(t, p.Path()), want) {
		t.Fatalf("got %v, or the directory has changed", err)
	}
	p.wantAwake(want)
}

// TestCrashDuringEviction: a tree that goes file by file may be left with its stamps and any of its files.
func TestCrashDuringEviction(t *testing.T) {
	for _, gone := range [][]string{nil, {"data/a/plain", "data/wal.db", "data/first"}, {"data"}, {filestat.StampsName, "data/a"}} {
		trash := t.TempDir()
		p := newSleeper(t, func(c *localdirs.Config) { c.Trash = safedir.NewTrash(trash) })
		want, base := describe(t, p.Path()), filepath.Dir(p.Path())
		check(t, p.evict())
		trees, _ := filepath.Glob(trash + "/*")
		check(t, os.Rename(trees[0], base))
		for _, name := range gone {
			check(t, os.RemoveAll(filepath.Join(base, name)))
		}
		p.wantAwake(want)
	}
}

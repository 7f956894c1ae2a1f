//go:build linux

package keydir

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/tests/tier"
)

var seeds = flag.Int("seeds", 3, "how many sequences TestRandomChanges runs")

// habits does to a directory what programs do. Most errors only say that a path is of the wrong kind.
type habits struct {
	*pair
	random   *rand.Rand
	mappings [][]byte
	done     []string
}

func (h *habits) dir() string {
	return path.Join([]string{"", "", "a", "b"}[h.random.IntN(4)], []string{"", "", "c", "a"}[h.random.IntN(4)])
}

func (h *habits) name() string {
	return path.Join(h.dir(), []string{"x", "y", ".z", "a", "y-wal"}[h.random.IntN(5)])
}

func (h *habits) bytes() []byte {
	data := make([]byte, []int{0, 1, 100, dirstore.PageSize, dirstore.PageSize + 1, 5 * dirstore.PageSize, 70_000}[h.random.IntN(7)])
	for i := 0; i < len(data); i += 1 + h.random.IntN(500) {
		data[i] = byte(h.random.Uint32())
	}
	return data
}

func (h *habits) withFile(name string, flags int, do func(*os.File)) {
	if file, err := os.OpenFile(h.at(name), flags|os.O_RDWR|unix.O_NOFOLLOW, 0o644); err == nil {
		do(file)
		_ = file.Close()
	}
}

func (h *habits) isPlain(name string) bool {
	info, err := os.Lstat(h.at(name))
	return err == nil && info.Mode().IsRegular()
}

func (h *habits) step() {
	name, other, database := h.name(), h.name(), path.Join(h.dir(), []string{"p.db", "q.db"}[h.random.IntN(2)])
	habit := h.random.IntN(17)
	h.done = append(h.done, fmt.Sprint(habit, " ", name, " ", other, " ", database))
	switch habit {
	case 0, 1:
		_ = os.MkdirAll(h.at(path.Dir(name)), 0o755)
		h.withFile(name, os.O_CREATE|os.O_TRUNC, func(f *os.File) { _, _ = f.Write(h.bytes()) })
	case 2:
		h.withFile(name, os.O_CREATE|os.O_APPEND, func(f *os.File) { _, _ = f.Write(h.bytes()) })
	case 3:
		h.withFile(name, 0, func(f *os.File) { _, _ = f.WriteAt(h.bytes(), h.random.Int64N(20_000)) })
	case 4:
		h.withFile(name, 0, func(f *os.File) { _ = f.Truncate(20_000 + h.random.Int64N(20_000)) })
	case 5, 6:
		if info, err := os.Lstat(h.at(name)); err == nil && (info.Mode().IsRegular() || info.IsDir()) {
			_ = os.Rename(h.at(name), h.at(other))
		}
	case 7:
		_ = os.RemoveAll(h.at(name))
	case 8:
		_ = unix.Renameat2(unix.AT_FDCWD, h.at("a"), unix.AT_FDCWD, h.at("b"), unix.RENAME_EXCHANGE)
	case 9:
		h.withFile(name, 0, func(f *os.File) { _ = f.Chmod([]os.FileMode{0o600, 0o755}[h.random.IntN(2)]) })
	case 10:
		if h.isPlain(name) {
			_ = os.Chtimes(h.at(name), time.Now(), time.Unix(h.random.Int64N(1e9), 5))
		}
	case 11:
		if h.isPlain(name) {
			_ = os.Link(h.at(name), h.at(other))
		}
	case 12:
		_ = os.Symlink([]string{"missing", h.at("missing")}[h.random.IntN(2)], h.at(path.Join(h.dir(), "link")))
	case 13:
		if os.MkdirAll(h.at(path.Dir(database)), 0o755) == nil {
			mode := []string{"WAL", "DELETE", "PERSIST", "TRUNCATE"}[h.random.IntN(4)]
			check(h.t, connect(h.t, h.at(database), "PRAGMA journal_mode="+mode+";"+insertRow).Close())
		}
	case 14:
		if _, err := os.Stat(h.at(database + "-journal")); err != nil && h.isPlain(database) {
			_ = os.Remove(h.at("q.db-journal"))
			_ = os.Rename(h.at(database), h.at("q.db"))
		}
	case 15:
		h.mapFile(name)
	case 16:
		for _, mapping := range h.mappings {
			mapping[h.random.IntN(len(mapping))]++
		}
	}
}

// mapFile maps a file of its own, which no other habit shortens.
func (h *habits) mapFile(name string) {
	h.withFile(fmt.Sprint(name, ".mapped", len(h.done)), os.O_CREATE, func(f *os.File) {
		check(h.t, f.Truncate(3*dirstore.PageSize))
		mapping, err := unix.Mmap(int(f.Fd()), 0, 3*dirstore.PageSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		check(h.t, err)
		h.mappings = append(h.mappings, mapping)
	})
}

func (h *habits) unmap() {
	for _, mapping := range h.mappings {
		check(h.t, unix.Munmap(mapping))
	}
	h.mappings = nil
}

// wantNoStrayPages has all deleted files expire. They have not counted among the key's bytes, and leave no pages behind.
func (h *habits) wantNoStrayPages() {
	h.cut()
	before, _ := h.pair.bytes()
	h.expire(0)
	stored, err := h.here.Local.Stored(1, key)
	check(h.t, err)
	defer stored.Close()
	ids, err := stored.Files.IDs()
	check(h.t, err)
	for _, e := range stored.Index.Entries {
		ids = slices.DeleteFunc(ids, func(id keystate.FileID) bool { return id == e.ID && e.Kind.HasContent() })
	}
	if after, _ := h.pair.bytes(); after != before || len(ids) != 1 {
		h.t.Fatalf("the key had %d bytes, and has %d; besides its paths, the store has the files %v", before, after, ids)
	}
}

// TestRandomChanges: after any changes and a cut, another node has the same directory. Cuts fail in between, and the key sleeps.
func TestRandomChanges(t *testing.T) {
	for seed := range uint64(tier.Size(1, *seeds)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &habits{pair: newPair(t), random: rand.New(rand.NewPCG(seed, 1))}
			h.isImpatient = true
			defer func() {
				if h.unmap(); t.Failed() {
					t.Log(strings.Join(h.done[max(0, len(h.done)-25):], "\n"))
				}
			}()
			for range tier.Size(30, 100) {
				for range 1 + h.random.IntN(5) {
					h.step()
				}
				switch event := h.random.IntN(12); event {
				case 0:
					h.done = append(h.done, "refused")
					h.refusal = api.NewProblem(api.CodeTooFewInSync, "")
					_ = h.tryCut()
					h.refusal = nil
				case 1:
					h.done = append(h.done, "sleep")
					h.unmap()
					h.sleep()
					h.wake()
					h.wantReplicated()
				case 2:
					h.done = append(h.done, "expiry")
					h.wantNoStrayPages()
				default:
					h.done = append(h.done, "cut")
					h.wantReplicated()
				}
			}
		})
	}
}

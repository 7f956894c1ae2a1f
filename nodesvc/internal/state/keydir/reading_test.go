//go:build linux

package keydir

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
	"github.com/stead-io/stead/tests/tier"
)

// wantReads fails if some work reads more bytes than a budget. The store is in memory, so they are those of the key's files.
func wantReads(t *testing.T, what string, budget int, work func()) {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	soFar := func() (bytes int) {
		counts, err := os.ReadFile("/proc/thread-self/io")
		_, scanErr := fmt.Sscanf(string(counts), "rchar: %d", &bytes)
		check(t, err, scanErr)
		return bytes
	}
	before := soFar()
	work()
	if read := soFar() - before; read > budget {
		t.Errorf("%s has read %d bytes, and its budget is %d", what, read, budget)
	}
}

func TestReservedSpaceIsNotRead(t *testing.T) {
	const size, budget = 32 << 20, 512 << 10
	p := newPair(t)
	p.isImpatient = true
	file := p.keepOpen("segment", 0)
	if !filestat.ReportsHoles(file) {
		t.Skip("the file system of temporary files is not trusted with holes")
	}
	check(t, unix.Fallocate(int(file.Fd()), 0, 0, size))
	for range 3 {
		_, err := file.WriteString("a sample")
		check(t, err)
		wantReads(t, "a cut", budget, func() { p.cut() })
		wantReads(t, "an audit", budget, func() { check(t, p.audit()) })
	}
	check(t, file.Close())
	wantReads(t, "a sleep", budget, p.sleep)
	wantReads(t, "a wake", budget, p.wake)
	p.wantReplicated()
}

// TestHolesComeAndGo: the replicas get writes into holes, also through a mapping and before they are on the disk, and new holes.
func TestHolesComeAndGo(t *testing.T) {
	const size = 2<<20 + 100
	p := newPair(t)
	p.isImpatient = true
	file := p.keepOpen("segment", size)
	mapping, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_WRITE, unix.MAP_SHARED)
	check(t, err, unix.Madvise(mapping, unix.MADV_RANDOM))
	defer unix.Munmap(mapping)
	random := rand.New(rand.NewPCG(1, 2))
	for range tier.Size(4, 20) {
		_ = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, random.Int64N(size), size/2) // some have none
		_ = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, random.Int64N(size), size/4)
		_, err := file.WriteAt([]byte("written"), random.Int64N(size))
		check(t, err)
		mapping[random.IntN(size)] = 'm'
		p.wantReplicated()
	}
}

// newAlbum returns a key with a directory of audited files.
func newAlbum(t *testing.T) *pair {
	p := newPair(t)
	if !p.here.stampsMappings() {
		t.Skip("the file system of temporary files does not stamp writes to mappings")
	}
	for i := range 20 {
		p.write(fmt.Sprint("album/", i), noise(50<<10))
	}
	p.write("other/0", "another")
	p.cut()
	check(t, p.audit())
	p.awaitAge("other/0")
	return p
}

func TestRenamedDirectoryIsNotRead(t *testing.T) {
	p := newAlbum(t)
	check(t, os.Rename(p.at("album"), p.at("holiday")))
	wantReads(t, "a cut and its audit", 16<<10, func() {
		p.cut()
		check(t, p.audit())
	})
	p.wantReplicated()
}

func TestChangesBesideRenamedDirectory(t *testing.T) {
	f := func(what string, change func(p *pair)) {
		t.Run(what, func(t *testing.T) {
			p := newAlbum(t)
			check(t, os.Rename(p.at("album"), p.at("holiday")))
			change(p)
			p.wantReplicated()
			p.write("holiday/0", "later")
			p.wantReplicated()
		})
	}
	f("a write that keeps size and time", func(p *pair) {
		before, err := os.Stat(p.at("holiday/3"))
		check(p.t, err)
		p.write("holiday/3", strings.Repeat("x", 50<<10))
		check(p.t, os.Chtimes(p.at("holiday/3"), time.Time{}, before.ModTime()))
	})
	f("a mapping that is written after the cut", func(p *pair) {
		p.isImpatient = true
		file, err := os.OpenFile(p.at("holiday/3"), os.O_RDWR, 0)
		check(p.t, err)
		mapping, err := unix.Mmap(int(file.Fd()), 0, dirstore.PageSize, unix.PROT_WRITE, unix.MAP_SHARED)
		check(p.t, err, file.Close())
		p.t.Cleanup(func() { _ = unix.Munmap(mapping) })
		p.cut()
		mapping[0]++
	})
	f("another directory takes its place", func(p *pair) { check(p.t, os.Rename(p.at("other"), p.at("album"))) })
	f("a new file at a former path", func(p *pair) { p.write("album/3", "new") })
	f("a cut that the replicas refuse", func(p *pair) {
		p.refusal = os.ErrDeadlineExceeded
		if p.tryCut() == nil {
			p.t.Fatal("the cut has succeeded")
		}
		p.refusal = nil
	})
}

// TestMappingEndsDuringRename: a write to a page that is dirty already leaves the stamp, and the only event comes too late for the pass.
func TestMappingEndsDuringRename(t *testing.T) {
	for _, renamed := range []string{"a", "z"} { // a pass reads paths in their order
		p := newPair(t)
		p.isImpatient = true
		check(t, os.Mkdir(p.at("m"), 0o755))
		file := p.keepOpen("m/data", dirstore.PageSize)
		mapping, err := unix.Mmap(int(file.Fd()), 0, dirstore.PageSize, unix.PROT_WRITE, unix.MAP_SHARED)
		check(t, err, file.Close())
		mapping[0] = 1
		p.cut()
		p.awaitAge("m/data")
		mapping[0] = 2
		check(t, unix.Munmap(mapping))
		p.events.takeMarks()
		check(t, os.Rename(p.at("m"), p.at(renamed)))
		p.wantReplicated()
	}
}

// TestRepeatedWake: a large key is compared as a whole once a day. Rot at its beginning is found at once.
func TestRepeatedWake(t *testing.T) {
	p := newPair(t)
	p.write("large", "first"+string(make([]byte, place.RewakeSize+1<<20))+"sound")
	p.cut()
	check(t, p.audit())
	f := func(text string, meanwhile func()) {
		t.Helper()
		p.sleep()
		p.wake()
		p.sleep()
		wantReads(t, "a repeated wake", place.RewakeSize+2*filestat.ReadSize, p.wake)
		p.sleep()
		p.rot("large", text, "round")
		meanwhile()
		p.wake()
		p.wantKept(api.FileDamaged, "round", "large")
	}
	f("first", func() {})
	f("sound", func() { check(t, p.here.Placer.Clean(1, key, place.Leftovers{})) }) // as after a crash of the program
}

// TestOnePassForWriteInPlace: neither the cut's last pass nor the next cut reads the file again, and no later write is missed.
func TestOnePassForWriteInPlace(t *testing.T) {
	p := newPair(t)
	p.isImpatient = true
	file := p.keepOpen("table", 0)
	_, err := file.WriteString(strings.Repeat("x", restEarlySizeMin))
	check(t, err)
	p.awaitRest("table")
	for at := range int64(3) {
		_, err := file.WriteAt([]byte("row"), at*dirstore.PageSize)
		check(t, err)
		wantReads(t, "two cuts", restEarlySizeMin+2*filestat.ReadSize, func() {
			p.cut()
			p.cut()
		})
	}
	_, mapping := mapFile(t, p.at("table"), dirstore.PageSize)
	for range 3 {
		mapping[0]++
		if p.cut() == 0 {
			t.Fatal("the cut has missed a write to a mapping")
		}
	}
	p.wantReplicated()
}

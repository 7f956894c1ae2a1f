//go:build linux

package keydir

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/tests/wait"
)

// keepOpen makes a file of zeros that the program keeps open.
func (p *pair) keepOpen(name string, size int64) *os.File {
	file, err := os.Create(p.at(name))
	check(p.t, err, file.Truncate(size))
	p.t.Cleanup(func() { _ = file.Close() })
	return file
}

// awaitRest makes cuts until a file rests.
func (p *pair) awaitRest(name string) {
	if !p.here.stampsMappings() {
		p.t.Skip("the file system of temporary files does not stamp writes to mappings")
	}
	wait.For(p.t, name+" to rest", func() bool { p.cut(); return p.baseline.notes[name].restsAt != filestat.Stamp{} })
}

// TestRestingFile: an open file is not read again until it changes, also if that is by a page that was written through its mapping before.
func TestRestingFile(t *testing.T) {
	p := newPair(t)
	p.isImpatient = true
	mapping, err := unix.Mmap(int(p.keepOpen("data", restSizeMin).Fd()), 0, restSizeMin, unix.PROT_WRITE, unix.MAP_SHARED)
	check(t, err)
	defer unix.Munmap(mapping)
	for value := range byte(5) {
		mapping[9] = 1 + value
		p.awaitRest("data")
		p.wantReplicated()
	}
	clear(p.baseline.hashes) // a cut that reads the file gets them again
	second, err := os.OpenFile(p.at("data"), os.O_RDWR, 0)
	check(t, err, p.tryCut(), second.Close(), p.tryCut())
	if len(p.baseline.hashes) > 0 || p.baseline.writers["data"] == nil {
		t.Errorf("the file was read again, or counts as closed: %v", p.baseline.writers)
	}
}

// TestAuditOfRestingFile: what a wrong rest has missed is healed, and told.
func TestAuditOfRestingFile(t *testing.T) {
	p := newPair(t)
	file := p.keepOpen("data", restSizeMin)
	p.awaitRest("data")
	_, err := file.WriteAt([]byte("missed"), 0)
	info, statErr := file.Stat()
	check(t, err, statErr)
	p.events.takeMarks()
	p.baseline.notes["data"] = fileNote{restsAt: filestat.StampOf(info)}
	p.baseline.writers["data"].IsLasting = true
	if check(t, p.audit()); len(p.warnings) != 1 || p.warnings[0].Kind != api.FileHealed {
		t.Fatalf("%+v", p.warnings)
	}
	p.warnings = nil
	p.wantReplicated()
}

// TestLaggingFile: a cut reads only the end of an upload, unless it has another change, or is for a response that may depend on the rest.
func TestLaggingFile(t *testing.T) {
	f := func(what string, mayLag, isWhole bool, also func(*pair)) {
		p, began := newPair(t), map[bool]time.Time{true: time.Now()}[mayLag]
		if strings.Contains(what, "stored") {
			p.write("upload", string(make([]byte, lagSizeMin)))
			p.cut()
		}
		file := p.keepOpen("upload", lagSizeMin)
		p.cut()
		p.baseline.writers["upload"].IsLasting = true
		_, headErr := file.WriteAt([]byte("head"), 0)
		_, endErr := file.WriteAt([]byte("end"), lagSizeMin)
		also(p)
		_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, WritingSince: began, IsAwaited: strings.Contains(what, "GET")})
		there, readErr := os.ReadFile(p.elsewhere() + "/upload")
		if check(t, headErr, endErr, err, readErr); bytes.HasPrefix(there, []byte("head")) != isWhole || !bytes.HasSuffix(there, []byte("end")) {
			t.Errorf("%s: the replicas have %q and %q", what, there[:4], there[lagSizeMin-1:])
		}
		p.wantReplicated()
	}
	f("alone", true, false, func(*pair) {})
	f("with stored content", true, true, func(*pair) {})
	f("begun before the request", true, true, func(p *pair) { p.baseline.writers["upload"].begunAt = time.Now().Add(-time.Hour) })
	f("for a response", false, true, func(*pair) {})
	read := func(p *pair) {
		_, err := os.ReadFile(p.at("upload"))
		check(t, err)
	}
	age := func(p *pair) { // reads within one tick of the kernel's clock have the same time
		check(t, os.Chtimes(p.at("upload"), time.Unix(1, 0), time.Time{}))
		if w := p.baseline.writers["upload"]; w.accessed != 0 {
			w.accessed = int64(time.Second)
		}
	}
	probe, err := os.Open(t.TempDir())
	check(t, err)
	defer probe.Close()
	f("for a GET that has not read it", true, !filestat.StampsReads(probe), age)
	f("for a GET that has read it", true, true, func(p *pair) { age(p); read(p) })
	f("for a GET, on a disk with noatime", true, true, func(p *pair) { p.baseline.writers["upload"].accessed = 0 })
	f("in the background, after a read", true, false, read)
	f("beside another change", true, true, func(p *pair) { p.write("other", "") })
	f("after an overwrite", true, true, func(p *pair) { p.baseline.writers["upload"].habit = overwrites })
}

// TestSecondDescriptor: its close does not make cuts wait for that of the first one.
func TestSecondDescriptor(t *testing.T) {
	p := newPair(t)
	p.keepOpen("log", dirstore.PageSize)
	p.isImpatient = true
	p.cut()
	p.isImpatient = false
	first := p.baseline.writers["log"]
	second, err := os.OpenFile(p.at("log"), os.O_RDWR, 0)
	check(t, err)
	_, err = second.WriteString("x")
	check(t, err, second.Close())
	if p.wantReplicated(); p.baseline.writers["log"] != first {
		t.Error("the cut has waited for another writer")
	}
}

// TestSpecialAttributes: a directory keeps setgid and sticky, and a time after 2262 stays.
func TestSpecialAttributes(t *testing.T) {
	p := newPair(t)
	p.write("shared/scan", "")
	late := unix.Timespec{Sec: time.Date(2300, 1, 1, 0, 0, 0, 0, time.UTC).Unix(), Nsec: 7}
	check(t, unix.Chmod(p.at("shared"), 0o3775), unix.UtimesNano(p.at("shared/scan"), []unix.Timespec{late, late}))
	p.wantReplicated()
	here, err := os.Stat(p.at("shared/scan"))
	there, thereErr := os.Stat(p.elsewhere() + "/shared/scan")
	if check(t, err, thereErr); !there.ModTime().Equal(here.ModTime()) {
		t.Error(here.ModTime(), there.ModTime())
	}
}

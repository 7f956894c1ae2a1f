//go:build linux

package keydir

import (
	"bytes"
	"crypto/rand"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// TestUploadBesideWrite: the cut for another write leaves out the beginning of an upload only if events prove that the upload alone has written
// it. The test sees that by an overwrite.
func TestUploadBesideWrite(t *testing.T) {
	f := func(what string, isWhole bool, around func(p *pair, overwrite func())) {
		t.Helper()
		p, began, body := newPair(t), time.Now(), make([]byte, 2*lagSizeMin)
		_, _ = rand.Read(body)
		file := p.keepOpen("upload", 0)
		if !filestat.StampsReads(file) {
			t.Skip("the file system of temporary files has noatime")
		}
		check(t, os.Chtimes(p.at("upload"), time.Unix(1, 0), time.Time{})) // reads within one tick of the kernel's clock have the same time
		feed := func(part []byte) {
			p.Feed(part)
			p.events.mu.Lock()
			p.events.flow.fedAt = time.Now().Add(time.Hour) // however slow the test is
			p.events.mu.Unlock()
			_, err := file.Write(part)
			check(t, err)
		}
		p.AddWrites(1, 0)
		feed(body[:lagSizeMin])
		p.cut()
		p.baseline.writers["upload"].IsLasting = true
		feed(body[lagSizeMin:])
		around(p, func() {
			_, err := file.WriteAt([]byte("head"), 0)
			check(t, err)
		})
		p.AddWrites(0, 1)
		p.write("row", "inserted")
		_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, WritingSince: began, IsAwaited: true, IsForWrite: true})
		there, readErr := os.ReadFile(p.elsewhere() + "/upload")
		if check(t, err, readErr); bytes.HasPrefix(there, []byte("head")) != isWhole || !bytes.Equal(there[4:], body[4:]) {
			t.Errorf("%s: the replicas have %q, of %d bytes", what, there[:4], len(there))
		}
		p.wantReplicated()
	}
	byAnother := func(p *pair, overwrite func()) {
		p.AddWrites(0, 1)
		overwrite()
		p.AddWrites(0, -1)
	}
	f("by the upload", false, func(_ *pair, overwrite func()) { overwrite() })
	f("by another write", true, byAnother)
	f("by another write, before a cut in the background", true, func(p *pair, overwrite func()) {
		byAnother(p, overwrite)
		_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, WritingSince: time.Unix(1, 0)})
		check(t, err)
	})
	f("while no body flows", true, func(p *pair, overwrite func()) {
		p.events.mu.Lock()
		p.events.flow.fedAt = time.Time{}
		p.events.mu.Unlock()
		overwrite()
	})
	f("after another open", true, func(p *pair, overwrite func()) {
		second, err := os.OpenFile(p.at("upload"), os.O_WRONLY, 0)
		check(t, err)
		t.Cleanup(func() { _ = second.Close() })
		overwrite()
	})
	f("after a read", true, func(p *pair, overwrite func()) { p.baseline.writers["upload"].accessed++; overwrite() })
	f("with a mapping", true, func(p *pair, overwrite func()) { p.program = Service{}; overwrite() })
	f("of a file without bytes of the body", true, func(p *pair, overwrite func()) { p.events.flow.samples = [][]byte{[]byte(rand.Text())}; overwrite() })
}

// TestGrowingFileIsStagedOnce: however many passes a cut needs. If the file changes after the last one, the cut goes on.
func TestGrowingFileIsStagedOnce(t *testing.T) {
	p, content := newPair(t), make([]byte, 3*lateSizeMin)
	_, _ = rand.Read(content)
	file := p.keepOpen("upload", 0)
	c := p.newCut(Cut{Replicate: p.replicate, Program: p.program})
	for i := range 3 {
		_, err := file.Write(content[i*lateSizeMin:][:lateSizeMin])
		check(t, err, c.pass(i == 0))
	}
	if c.stagedSize > 0 {
		t.Errorf("%d bytes are staged before the last pass", c.stagedSize)
	}
	_, err := file.WriteAt([]byte("late"), lateSizeMin)
	if check(t, err); c.stageGrown() {
		t.Error("the cut has not seen that it stages other bytes")
	}
	check(t, c.capture())
	_, err = c.replicate()
	there, readErr := os.ReadFile(p.elsewhere() + "/upload")
	if copy(content[lateSizeMin:], "late"); !bytes.Equal(there, content) {
		t.Error("the replicas have other bytes", err, readErr)
	}
}

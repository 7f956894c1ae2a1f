package keydir

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
)

// A wake compares each file with the store, whatever its stamp says. Only once it has read eagerMax bytes, it leaves old plain files
// to the cut that follows their first use: see isAsStored. Each file counts as costMin at least. A repeated wake does less: see rewake.go.
const (
	eagerMax = 64 << 20
	costMin  = 32 << 10
	oldAfter = time.Hour
)

// mayDefer reports whether a wake leaves a file unverified, and notes that.
func (p *placement) mayDefer(e entry, known stamped) bool {
	isQuiet := e.kind == kindPlain && known.standing == audit.Audited && time.Since(time.Unix(0, known.written)) > oldAfter
	if p.verified += max(e.size, costMin); !isQuiet || p.verified <= eagerMax || e.size > slowSize && !p.host.isShared() { // a program may overwrite that one at its start
		return false
	}
	p.unverified[e.path] = true
	return true
}

// isRotten reports whether a file of a service differs from the store, although the service has not written it since its audit.
func (p *placement) isRotten(e entry, known stamped) bool {
	isUntouched := func() bool {
		info, err := p.root.Lstat(e.path)
		return err == nil && stampFor(p.root, e, info) == known.stamp && (e.kind == kindPlain || isAlone(p.root, e.path))
	}
	if !e.kind.hasContent() || !known.isExact || known.tag != e.tag || e.kind == kindDatabase && known.standing != audit.Audited {
		return false
	}
	return isUntouched() && !p.mayDefer(e, known) && !p.hasBytes(e) && p.checkClosed(e.path) == nil && isUntouched()
}

// isEqual reports whether a file has the content of an entry.
func (p *placement) isEqual(wanted entry) bool {
	if wanted.kind == kindDatabase && !isAlone(p.root, wanted.path) {
		isEqual, _ := p.compareDatabase(wanted)
		return isEqual
	}
	return wanted.kind.hasContent() && p.hasBytes(wanted)
}

// isSmallAndEqual is a short way to find that a small plain file is equal. If it reports false, isEqual decides.
func (p *placement) isSmallAndEqual(info fs.FileInfo, wanted entry) bool {
	if wanted.kind != kindPlain || wanted.size >= readSize || info.Size() != wanted.size {
		return false
	}
	is, shouldBe := buffers.Get().(*[readSize]byte), buffers.Get().(*[readSize]byte)
	defer buffers.Put(is)
	defer buffers.Put(shouldBe)
	n, err := p.root.ReadStart(wanted.path, is[:wanted.size+1])
	if err == nil && p.scan == nil {
		p.scan, err = p.stored.files.Scan()
	}
	stored := shouldBe[:0]
	if err == nil && wanted.size > 0 {
		stored, err = p.scan.Read(wanted.id, stored)
	}
	return err == nil && int64(n) == wanted.size && bytes.HasPrefix(stored, is[:n])
}

// isComparable reports whether a difference in a file, with those beside it, says something about the disk. A program can arrange them so
// that they cannot be read, or change by another name.
func (p *placement) isComparable(name string, suffixes []string) bool {
	needed := fs.FileMode(0o400)
	if len(suffixes) > 1 { // a database takes locks
		needed = 0o600
	}
	return !slices.ContainsFunc(suffixes, func(suffix string) bool {
		info, err := p.root.Lstat(name + suffix)
		return err == nil && (!info.Mode().IsRegular() || info.Mode()&needed != needed || namesOf(info) > 1 || p.linkStamps[stampOf(info).inode] != stamp{})
	})
}

// hasBytes is isEqual for a file that has no log or journal beside it.
func (p *placement) hasBytes(wanted entry) bool { return p.hasBeginning(wanted, wanted.size) }

// hasBeginning reports whether such a file has the size of an entry, and so many of its first bytes.
func (p *placement) hasBeginning(wanted entry, size int64) bool {
	file, err := p.root.Open(wanted.path)
	if err != nil {
		return false
	}
	defer file.Close()
	content := io.NewSectionReader(sparseFile{file, holesIn(file, span{0, size}, wanted.size)}, 0, size)
	buffered := bufio.NewReaderSize(content, int(min(size, readSize)))
	beginning := wanted
	beginning.size = size
	if writeContent(&comparer{from: buffered, hasHeader: wanted.kind == kindDatabase, cancelled: p.cancelled}, p.stored.files, beginning) != nil {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Size() == wanted.size
}

// comparer is a writer that fails unless it gets what it reads.
type comparer struct {
	from      io.Reader
	buffer    []byte
	hasHeader bool // the next write is the first page of a database
	cancelled <-chan struct{}
}

func (c *comparer) Write(data []byte) (int, error) {
	c.buffer = slices.Grow(c.buffer[:0], len(data))[:len(data)]
	_, err := io.ReadFull(c.from, c.buffer)
	if err != nil || chans.IsClosed(c.cancelled) || !bytes.Equal(c.buffer, data) && (!c.hasHeader || !audit.AreEqual(1, c.buffer, data)) {
		return 0, errors.New("the file differs")
	}
	c.hasHeader = false
	return len(data), nil
}

// mayBeMissedWrite reports whether a database that differs wins, as it would in the audit that it is waiting for.
func (p *placement) mayBeMissedWrite(wanted entry, standing audit.Standing) bool {
	if wanted.kind != kindDatabase || !p.isWake || !p.host.config.Audits.MayWin(p.name, standing) {
		return false
	}
	_, isWrite := p.compareDatabase(wanted)
	return isWrite
}

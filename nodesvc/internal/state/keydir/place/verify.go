package place

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// A wake compares each file with the store, whatever its stamp says. Only once it has read EagerMax bytes, it leaves old plain files
// to the cut that follows their first use: see Placed.Unverified. Each file counts as CostMin at least. A repeated wake does less: see rewake.go.
const (
	EagerMax = 64 << 20
	CostMin  = 32 << 10
	OldAfter = time.Hour
)

// verifier compares the files of one placement with the store, and counts how much it has read.
type verifier struct {
	local  *localdirs.Set
	tree   *tree
	stored *dirstore.Stored

	scan       *keystate.FileScan // of stored; nil: it was not needed yet
	cancelled  <-chan struct{}    // once it is closed, no file compares as equal
	verified   int64              // bytes, see mayDefer
	sampled    int64              // bytes, see passesSample
	unverified map[string]bool
}

// mayDefer reports whether a wake leaves a file unverified, and notes that.
func (v *verifier) mayDefer(e dirstore.Entry, known filestat.Stamped) bool {
	v.verified += max(e.Size, CostMin)
	isOld := time.Since(time.Unix(0, known.Written)) > OldAfter
	isQuiet := e.Kind == dirstore.KindPlain && known.Standing == audit.Audited && isOld
	mayBeTable := e.Size > EagerMax && !v.local.IsShared() // a program may overwrite such a file at its start
	if !isQuiet || v.verified <= EagerMax || mayBeTable {
		return false
	}
	v.unverified[e.Path] = true
	return true
}

// isRotten reports whether a file of a service differs from the store, although the service has not written it since its audit.
func (v *verifier) isRotten(e dirstore.Entry, known filestat.Stamped) bool {
	isUntouched := func() bool {
		info, err := v.tree.root.Lstat(e.Path)
		return err == nil && filestat.StampFor(v.tree.root, e, info) == known.Stamp && (e.Kind == dirstore.KindPlain || filestat.IsAlone(v.tree.root, e.Path))
	}
	mayHaveWrite := e.Kind == dirstore.KindDatabase && known.Standing != audit.Audited
	if !e.Kind.HasContent() || !known.IsExact || known.Tag != e.Tag || mayHaveWrite {
		return false
	}
	return isUntouched() && !v.mayDefer(e, known) && !v.hasBytes(e) && v.tree.checkClosed(e.Path) == nil && isUntouched()
}

// isEqual reports whether a file has the content of an entry.
func (v *verifier) isEqual(wanted dirstore.Entry) bool {
	if wanted.Kind == dirstore.KindDatabase && !filestat.IsAlone(v.tree.root, wanted.Path) {
		isEqual, _ := v.compareDatabase(wanted)
		return isEqual
	}
	return wanted.Kind.HasContent() && v.hasBytes(wanted)
}

// isSmallAndEqual is a short way to find that a small plain file is equal. If it reports false, isEqual decides.
func (v *verifier) isSmallAndEqual(info fs.FileInfo, wanted dirstore.Entry) bool {
	if wanted.Kind != dirstore.KindPlain || wanted.Size >= filestat.ReadSize || info.Size() != wanted.Size {
		return false
	}
	is := filestat.Buffers.Get().(*[filestat.ReadSize]byte)
	shouldBe := filestat.Buffers.Get().(*[filestat.ReadSize]byte)
	defer filestat.Buffers.Put(is)
	defer filestat.Buffers.Put(shouldBe)
	n, err := v.tree.root.ReadStart(wanted.Path, is[:wanted.Size+1])
	if err == nil && v.scan == nil {
		v.scan, err = v.stored.Files.Scan()
	}
	stored := shouldBe[:0]
	if err == nil && wanted.Size > 0 {
		stored, err = v.scan.Read(wanted.ID, stored)
	}
	return err == nil && int64(n) == wanted.Size && bytes.HasPrefix(stored, is[:n])
}

// isComparable reports whether a difference in a file, with those beside it, says something about the disk. A program can arrange them so
// that they cannot be read, or change by another name.
func (p *placement) isComparable(name string, suffixes []string) bool {
	needed := fs.FileMode(0o400)
	if len(suffixes) > 1 { // a database takes locks
		needed = 0o600
	}
	return !slices.ContainsFunc(suffixes, func(suffix string) bool {
		info, err := p.tree.root.Lstat(name + suffix)
		if err != nil {
			return false
		}
		_, wasLinked := p.linkStamps[filestat.StampOf(info).Inode]
		return !info.Mode().IsRegular() || info.Mode()&needed != needed || filestat.NamesOf(info) > 1 || wasLinked
	})
}

// hasBytes is isEqual for a file that has no log or journal beside it.
func (v *verifier) hasBytes(wanted dirstore.Entry) bool { return v.hasBeginning(wanted, wanted.Size) }

// hasBeginning reports whether such a file has the size of an entry, and so many of its first bytes.
func (v *verifier) hasBeginning(wanted dirstore.Entry, size int64) bool {
	file, err := v.tree.root.Open(wanted.Path)
	if err != nil {
		return false
	}
	defer file.Close()
	content := io.NewSectionReader(filestat.WithoutHoles(file, 0, size, wanted.Size), 0, size)
	buffered := bufio.NewReaderSize(content, int(min(size, filestat.ReadSize)))
	beginning := wanted
	beginning.Size = size
	compared := &comparer{from: buffered, hasHeader: wanted.Kind == dirstore.KindDatabase, cancelled: v.cancelled}
	if dirstore.WriteContent(compared, v.stored.Files, beginning) != nil {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Size() == wanted.Size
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
	isEqual := bytes.Equal(c.buffer, data)
	if !isEqual && c.hasHeader {
		isEqual = audit.AreEqual(1, c.buffer, data)
	}
	if err != nil || chans.IsClosed(c.cancelled) || !isEqual {
		return 0, errors.New("the file differs")
	}
	c.hasHeader = false
	return len(data), nil
}

// mayBeMissedWrite reports whether a database that differs wins, as it would in the audit that it is waiting for.
func (p *placement) mayBeMissedWrite(wanted dirstore.Entry, standing audit.Standing) bool {
	if wanted.Kind != dirstore.KindDatabase || !p.isWake || !p.local.Config.Audits.MayWin(p.tree.name, standing) {
		return false
	}
	_, isWrite := p.verifier.compareDatabase(wanted)
	return isWrite
}

func (v *verifier) isStored(wanted dirstore.Entry, info fs.FileInfo) bool {
	if wanted.Kind == dirstore.KindLink {
		target, err := v.tree.root.Readlink(wanted.Path)
		return err == nil && v.local.IsTarget(v.tree.data, target, wanted)
	}
	return wanted.Kind.HasContent() && info.Mode().IsRegular() && info.Mode().Perm() == wanted.Mode && v.hasBytes(wanted)
}

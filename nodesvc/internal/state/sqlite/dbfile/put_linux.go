package dbfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
)

// Put makes the database equal to content, in place: open connections, caches and mmaps follow as if another connection had committed,
// and readers keep their state. The caller has called Lock. differing are the pages in which content differs from what was accepted or
// put last; nil: any. What was committed since is gone afterwards, and Changes starts from there. After an error the database may be
// half written: the caller calls Put again before the service uses it.
func (f *File) Put(content dbformat.Content, differing []uint32) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.endReading()
	if err := f.put(content, differing); err != nil {
		f.pending.widen(extentForeign)
		f.accepted = accepted{}
		return fmt.Errorf("cannot put pages into %s: %w", f.name, err)
	}
	return nil
}

func (f *File) put(content dbformat.Content, differing []uint32) error {
	s, err := f.snapshotToReplace(content)
	defer s.close()
	if err != nil {
		return err
	}
	if differing == nil || dbformat.SizeOf(content) <= SmallMax || f.pending.damage != nil || s.pageSize != f.accepted.pageSize && f.accepted.pageSize != 0 {
		f.pending.widen(extentAny)
		f.accepted.hashes = pagehash.Table{}
	}
	p := placement{Content: content}
	if err := p.compare(s, f.pending.numbers(s.pageCount, content.PageCount(), append(slices.Clip(differing), 1)), &f.accepted.hashes); err != nil {
		return err
	}
	if f.locks.hold != holdAlone {
		dbformat.SetFormat(p.head[:], dbformat.FormatWAL) // open connections rely on it
	}
	switch {
	case f.locks.hold != holdWriters:
		err = p.overwrite(s)
	case len(p.numbers) > 0:
		err = f.logs.append(&p, p.numbers)
	}
	if err != nil {
		return err
	}
	a := &f.accepted
	a.Sum, a.pageSize, a.pageCount, a.head, f.pending = a.hashes.Sum(), content.PageSize(), content.PageCount(), p.head, pending{}
	a.counter = binary.BigEndian.Uint32(p.head[dbformat.CounterAt:])
	return f.follower.resume()
}

// snapshotToReplace returns the newest state. If it is damaged or has pages of another size, that is the file as it is, in pages of
// content's size.
func (f *File) snapshotToReplace(content dbformat.Content) (*snapshot, error) {
	s, err := f.follower.newest()
	switch {
	case err == nil && s.pageSize == content.PageSize():
		return s, nil
	case err != nil && !errors.Is(err, dbformat.ErrDamaged):
		return s, err
	case f.locks.hold == holdWriters:
		return s, dbdisk.ErrBusy // the log cannot repair that, so the readers have to end
	}
	s.close()
	f.pending.widen(extentForeign)
	f.accepted.hashes = pagehash.Table{}
	info, err := f.db.Stat()
	if err != nil {
		return s, err
	}
	return &snapshot{file: f, pageSize: content.PageSize(), pageCount: uint32(info.Size() / int64(content.PageSize()))}, nil
}

// placement is a Content as it is written into a file that connections have open. They keep what they have read for as long as the
// counters in the header stay the same, so these only go up. Otherwise a connection could take the schema of an undone transaction for
// the one that another transaction has made since.
type placement struct {
	dbformat.Content
	head    pagehash.Header
	numbers []uint32 // of the pages to write, in ascending order
}

// compare finds out which of some pages differ. The first page is one of them. It sets their hashes.
func (p *placement) compare(s *snapshot, numbers []uint32, known *pagehash.Table) error {
	known.Resize(p.PageCount())
	var old pagehash.Header
	is, shouldBe := make([]byte, p.PageSize()), make([]byte, p.PageSize())
	for _, number := range numbers {
		if err := p.Content.ReadPage(number, shouldBe); err != nil {
			return err
		}
		known.Set(number, pagehash.Of(number, shouldBe))
		if number <= s.pageCount {
			if err := s.ReadPage(number, is); err != nil {
				return err
			}
		}
		if number == 1 {
			if old, p.head = pagehash.Header(is), pagehash.Header(shouldBe); old.Essence() == p.head.Essence() {
				copy(is, p.head[:])
			}
		}
		if number > s.pageCount || !bytes.Equal(is, shouldBe) {
			p.numbers = append(p.numbers, number)
		}
	}
	if len(p.numbers) == 0 && s.pageCount == p.PageCount() {
		p.head = old
		return nil
	}
	if len(p.numbers) == 0 || p.numbers[0] != 1 {
		p.numbers = slices.Insert(p.numbers, 0, 1)
	}
	return p.raiseCounters(old)
}

func (p *placement) raiseCounters(old pagehash.Header) error {
	shouldBe, err := dbformat.ParseHeader(p.head[:])
	is, _ := dbformat.ParseHeader(old[:]) // zero if it is damaged
	dbformat.SetSchema(p.head[:], max(is.Schema, shouldBe.Schema)+1)
	dbformat.SetCounter(p.head[:], max(is.Counter, shouldBe.Counter)+1)
	return err
}

// ReadPage implements Content.
func (p *placement) ReadPage(number uint32, dst []byte) error {
	err := p.Content.ReadPage(number, dst)
	if number == 1 {
		copy(dst, p.head[:])
	}
	return err
}

// overwrite writes pages into the database itself, and ends its log or journal. It begins with new pages: if the disk is full, nothing
// has changed yet that a connection reads.
func (p *placement) overwrite(s *snapshot) error {
	f := s.file
	if err := s.flatten(); err != nil {
		return err
	}
	added, _ := slices.BinarySearch(p.numbers, max(s.pageCount, 1)+1)
	if err := pageio.Write(f.db, p, slices.Values(slices.Concat(p.numbers[added:], p.numbers[:added]))); err != nil {
		return err
	}
	if err := truncate(f.db, dbformat.SizeOf(p)); err != nil {
		return err
	}
	return f.logs.discard(f.locks.hold)
}

package dbfile

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// comparer reads the pending pages, and makes Changes of those that differ from the accepted state.
type comparer struct {
	file       *File
	current    *Changes // that were returned, and are not accepted yet
	shapes     btree.Shapes
	comparedAt time.Time // when all pages were last compared, or the File was opened
}

var errOwnTime = fmt.Errorf("%w: its bytes have changed, and its time has not", dbformat.ErrDamaged)

func (cp *comparer) readChanges() (*Changes, error) {
	f := cp.file
	if err := f.follower.follow(); err != nil || f.pending.isEmpty() {
		return nil, err
	}
	if err := cmp.Or(f.pending.damage, f.logs.checkIndex(wal.BlockOf(f.logs.header.Frames()))); err != nil {
		return nil, err
	}
	s, err := f.follower.snapshot()
	if err == nil {
		err = f.journals.checkOwed(s)
	}
	var c *Changes
	if err == nil {
		c, err = cp.compare(s)
	}
	if checkErr := s.check(); checkErr != nil { // what looks like damage may be a write in progress
		err, cp.shapes = checkErr, btree.Shapes{} // a page may have been read again after it was hashed
	}
	if err != nil || c.snapshot == nil {
		s.close()
	}
	if err != nil {
		return nil, err
	}
	c.covered, f.pending = f.pending, pending{isOwed: f.pending.isOwed}
	if s.journal != nil && (!f.journals.isFollowing || s.journal.Super != "") { // the transaction may have written all its pages by now
		f.journals.stop()
		f.pending = pending{extent: extentAny, isBlind: true, isAttached: s.journal.Super != ""}
	}
	if len(c.numbers) == 0 && s.pageCount == f.accepted.pageCount && s.pageCount > 0 {
		cp.accept(c)
		return nil, nil
	}
	return c, nil
}

// compare reads the pages that may have changed, and keeps those that have.
func (cp *comparer) compare(s *snapshot) (*Changes, error) {
	f := cp.file
	old := &f.accepted
	if old.pageSize != s.pageSize && old.pageSize != 0 {
		old.hashes = pagehash.Table{}
		f.pending.widen(extentAny)
	}
	isKnown := old.hashes.Sum() != 0
	if !isKnown && dbformat.SizeOf(s) <= SmallMax {
		f.pending.suspect(extentAny)
	}
	before := old.pageCount
	if before == 0 {
		before = s.pageCount
	}
	c := &Changes{file: f, next: accepted{pageSize: s.pageSize, pageCount: s.pageCount, head: old.head, counter: old.counter}}
	c.next.Mark, c.next.moment = f.follower.markNow()
	sum, isNamed, err := c.read(s, f.pending.numbers(before, s.pageCount, nil))
	if err != nil {
		return nil, err
	}
	extent := f.pending.extent
	if extent != extentNamed {
		cp.comparedAt = time.Now()
	}
	c.isSame = extent != extentNamed && max(sum, 1) == old.Sum || len(c.numbers) == 0 && s.pageCount == old.pageCount
	h, _ := dbformat.ParseHeader(c.next.head[:]) // zero if it is damaged
	c.mayBeOld = extent != extentNamed && !isNamed && h.WAL && dbformat.SizeOf(s) > SmallMax
	// SQLite writes a journal or a log with each change, unless it is told not to.
	isForeign := extent == extentForeign || f.activity.soFar().journal <= old.moment
	switch {
	case c.isSame || s.pageCount == 0 || extent == extentNamed || isNamed && s.log != nil && !f.pending.hasCopiedLog:
	case isForeign && old.Sum != 0 && old.LogSize == 0 && s.log == nil && cp.hasOldTime(s):
		err = errOwnTime
	case s.log == nil && s.journal == nil && int64(dbformat.DeclaredPages(c.next.head[:]))*int64(s.pageSize) > s.stat.Size:
		err = fmt.Errorf("%w: its end is cut off", dbformat.ErrDamaged)
	default:
		now := c.hashesAfter()
		c.signs = cp.signsOf(s, h, sum)
		if err = cp.shapes.Check(s, &old.hashes, &now); errors.Is(err, dbformat.ErrDamaged) { // only the pages themselves prove that
			cp.shapes = btree.Shapes{}
			err = cp.shapes.Check(s, &old.hashes, &now)
		}
	}
	return c, err
}

// hasOldTime reports whether the file has the inode and time of the accepted state, although it was changed much later than that.
func (cp *comparer) hasOldTime(s *snapshot) bool {
	f := cp.file
	const stepMax, fineStepMax = 2 * time.Second, 50 * time.Millisecond // of the times that a file system keeps
	now := stampOf(&s.stat)
	if now.Inode != f.accepted.Inode || now.Written != f.accepted.Written {
		return false
	}
	later := time.Duration(s.stat.Ctim.Nano() - now.Written)
	return later > stepMax || later > fineStepMax && s.stat.Mtim.Nsec != 0
}

// read reads pages, and keeps those that differ. It returns the sum of their hashes, and whether the log has named all that differ.
func (c *Changes) read(s *snapshot, numbers []uint32) (sum uint64, isNamed bool, err error) {
	f, page := c.file, make([]byte, s.pageSize)
	c.numbers, isNamed = numbers[:0], true
	for _, number := range numbers {
		if err := s.ReadPage(number, page); err != nil {
			return 0, false, err
		}
		hash := pagehash.Of(number, page)
		if sum += hash; number == 1 {
			if c.next.head = pagehash.Header(page); hasChecksum(page) {
				return 0, false, errChecksumVFS
			}
			c.next.counter = binary.BigEndian.Uint32(page[dbformat.CounterAt:])
		}
		if hash == f.accepted.hashes.Of(number) && (number > 1 || c.next.head == f.accepted.head) {
			continue
		}
		c.numbers, c.hashes, isNamed = append(c.numbers, number), append(c.hashes, hash), isNamed && f.pending.has(number)
		if int64(len(c.numbers)*len(page)) <= SmallMax {
			c.pages = append(c.pages, page...)
		} else {
			c.pages, c.snapshot = nil, s
		}
	}
	return sum, isNamed, nil
}

// errChecksumVFS: a File changes headers and copies pages from the log, and that VFS would take both for damage.
var errChecksumVFS = fmt.Errorf("%w: its pages end in checksums; open it without the checksum VFS (cksumvfs)", dbformat.ErrUnsupported)

// hasChecksum reports whether SQLite's checksum VFS has written a first page.
func hasChecksum(page []byte) bool {
	end := len(page) - 8
	return page[dbformat.ReservedAt] == 8 &&
		wal.Checksum(false, [2]uint32{}, page[:end]) == [2]uint32{binary.LittleEndian.Uint32(page[end:]), binary.LittleEndian.Uint32(page[end+4:])}
}

func (cp *comparer) accept(c *Changes) {
	f := cp.file
	known := f.accepted.hashes
	if c.next.Sum = c.applyTo(&known); c.next.Sum == 0 && c.isSame {
		c.next.Sum = f.accepted.Sum
	}
	f.activity.remember(f.accepted.Sum)
	f.accepted = c.next
	f.accepted.hashes = known
	f.follower.setMark(c.next.Mark, c.next.moment)
}

// endReading ends the changes that can be read. Unless they were accepted, they are pending again.
func (cp *comparer) endReading() {
	f := cp.file
	if c := cp.current; c != nil {
		if f.pending.merge(c.covered); c.snapshot != nil {
			c.snapshot.close()
		}
		cp.current = nil
	}
	f.locks.releaseReader()
}

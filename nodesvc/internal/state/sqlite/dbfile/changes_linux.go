package dbfile

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// patience is for how long others may change the database while it is read. Then they have to wait, which fails a connection without a busy
// timeout. Writes of requests usually end before, because their clients wait for the responses.
const patience = 250 * time.Millisecond

var errOwnTime = fmt.Errorf("%w: its bytes have changed, and its time has not", dbformat.ErrDamaged)

// errChecksumVFS: a File changes headers and copies pages from the log, and that VFS would take both for damage.
var errChecksumVFS = fmt.Errorf("%w: its pages end in checksums; open it without the checksum VFS (cksumvfs)", dbformat.ErrUnsupported)

// hasChecksum reports whether SQLite's checksum VFS has written a first page.
func hasChecksum(page []byte) bool {
	end := len(page) - 8
	return page[dbformat.ReservedAt] == 8 &&
		wal.Checksum(false, [2]uint32{}, page[:end]) == [2]uint32{binary.LittleEndian.Uint32(page[end:]), binary.LittleEndian.Uint32(page[end+4:])}
}

// Changes are the pages that may differ from the state that was accepted last, as they were after the newest commit. It is a Content
// of which only these pages can be read, until the next call of a method of the File.
type Changes struct {
	file     *File
	covered  pending
	next     accepted // without hashes
	numbers  []uint32
	hashes   []uint64 // of these pages
	isSame   bool
	mayBeOld bool
	signs    signs

	pages    []byte    // all of them, or none if they are too many
	snapshot *snapshot // nil: they are in pages
}

// Changes returns what others have committed since the last Accept, or nil. It costs one small system call if nothing was written.
// Calling it again without Accept returns the same and what was committed since. It waits for others only if they write to the database
// without a journal, or all the time. The error wraps ErrDamaged if bytes have changed without SQLite and are no sound database.
func (f *File) Changes(wait time.Duration) (*Changes, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	began := time.Now()
	if f.current != nil && f.current.snapshot != nil { // reading them has failed
		began = began.Add(-patience)
	}
	f.endReading()
	var last error
	err := dbdisk.Retry(wait, func() error {
		if time.Since(began) >= patience {
			f.holdReader()
		}
		if f.current, last = f.readChanges(); errors.Is(last, dbformat.ErrChanged) {
			return dbdisk.ErrLocked
		}
		return last
	})
	if err == dbdisk.ErrBusy && last != errWriting {
		err = ErrRestless
	}
	if f.current == nil || f.current.snapshot == nil {
		f.releaseReader()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read what has changed in %s: %w", f.name, err)
	}
	if f.hold == holdNone && (f.current == nil || f.current.snapshot == nil) {
		f.awaitLog()
	}
	f.beginJournals()
	return f.current, nil
}

func (f *File) readChanges() (*Changes, error) {
	if err := f.follow(); err != nil || f.pending.isEmpty() {
		return nil, err
	}
	if err := cmp.Or(f.pending.damage, f.logs.checkIndex(wal.BlockOf(f.logs.header.Frames()))); err != nil {
		return nil, err
	}
	s, err := f.snapshot()
	if err == nil {
		err = f.checkOwed(s)
	}
	var c *Changes
	if err == nil {
		c, err = f.compare(s)
	}
	if checkErr := s.check(); checkErr != nil { // what looks like damage may be a write in progress
		err, f.shapes = checkErr, btree.Shapes{} // a page may have been read again after it was hashed
	}
	if err != nil || c.snapshot == nil {
		s.close()
	}
	if err != nil {
		return nil, err
	}
	c.covered, f.pending = f.pending, pending{isOwed: f.pending.isOwed}
	if s.journal != nil && (!f.journals.isFollowing || s.journal.Super != "") { // the transaction may have written all its pages by now
		f.stopJournals()
		f.pending = pending{extent: extentAny, isBlind: true, isAttached: s.journal.Super != ""}
	}
	if len(c.numbers) == 0 && s.pageCount == f.accepted.pageCount && s.pageCount > 0 {
		f.accept(c)
		return nil, nil
	}
	return c, nil
}

// compare reads the pages that may have changed, and keeps those that have.
func (f *File) compare(s *snapshot) (*Changes, error) {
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
	c.next.Mark, c.next.moment = f.markNow()
	sum, isNamed, err := c.read(s, f.pending.numbers(before, s.pageCount, nil))
	if err != nil {
		return nil, err
	}
	extent := f.pending.extent
	if extent != extentNamed {
		f.comparedAt = time.Now()
	}
	c.isSame = extent != extentNamed && max(sum, 1) == old.Sum || len(c.numbers) == 0 && s.pageCount == old.pageCount
	h, _ := dbformat.ParseHeader(c.next.head[:]) // zero if it is damaged
	c.mayBeOld = extent != extentNamed && !isNamed && h.WAL && dbformat.SizeOf(s) > SmallMax
	// SQLite writes a journal or a log with each change, unless it is told not to.
	isForeign := extent == extentForeign || f.activity.soFar().journal <= old.moment
	switch {
	case c.isSame || s.pageCount == 0 || extent == extentNamed || isNamed && s.log != nil && !f.pending.hasCopiedLog:
	case isForeign && old.Sum != 0 && old.LogSize == 0 && s.log == nil && f.hasOldTime(s):
		err = errOwnTime
	case s.log == nil && s.journal == nil && int64(dbformat.DeclaredPages(c.next.head[:]))*int64(s.pageSize) > s.stat.Size:
		err = fmt.Errorf("%w: its end is cut off", dbformat.ErrDamaged)
	default:
		now := c.hashesAfter()
		c.signs = f.signsOf(s, h, sum)
		if err = f.shapes.Check(s, &old.hashes, &now); errors.Is(err, dbformat.ErrDamaged) { // only the pages themselves prove that
			f.shapes = btree.Shapes{}
			err = f.shapes.Check(s, &old.hashes, &now)
		}
	}
	return c, err
}

// hasOldTime reports whether the file has the inode and time of the accepted state, although it was changed much later than that.
func (f *File) hasOldTime(s *snapshot) bool {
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

// Forget has the next call of Changes return every page.
func (f *File) Forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endReading()
	f.accepted.hashes = pagehash.Table{}
	f.pending.widen(extentAny)
}

// Distrust is Forget for a File that has missed something. It also reads the log again, and checks that the database is sound.
func (f *File) Distrust() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endReading()
	f.accepted, f.logs.header, f.logs.isCurrent = accepted{counter: f.accepted.counter, isDistrusted: true}, wal.IndexHeader{}, false
	f.pending.suspect(extentAny)
	f.logs.frames = wal.Cursor{}
}

// Learn keeps the hash of a page of the accepted state, so that a comparison of all pages need not return it.
func (f *File) Learn(content dbformat.Content, number uint32, page []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	a := &f.accepted
	a.pageSize, a.pageCount = content.PageSize(), content.PageCount()
	a.hashes.Resize(a.pageCount)
	if a.hashes.Set(number, pagehash.Of(number, page)); a.hashes.Sum() != 0 {
		a.Sum = a.hashes.Sum()
	}
	if number == 1 && a.head == (pagehash.Header{}) {
		a.head = pagehash.Header(page)
	}
}

// Accept says that c is replicated: later calls of Changes return what follows.
func (f *File) Accept(c *Changes) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.accept(c)
	c.covered = pending{}
	if f.endReading(); f.pending.isEmpty() {
		f.setMark(f.markNow())
	}
}

func (f *File) accept(c *Changes) {
	known := f.accepted.hashes
	if c.next.Sum = c.applyTo(&known); c.next.Sum == 0 && c.isSame {
		c.next.Sum = f.accepted.Sum
	}
	f.activity.remember(f.accepted.Sum)
	f.accepted = c.next
	f.accepted.hashes = known
	f.setMark(c.next.Mark, c.next.moment)
}

// endReading ends the changes that can be read. Unless they were accepted, they are pending again.
func (f *File) endReading() {
	if c := f.current; c != nil {
		if f.pending.merge(c.covered); c.snapshot != nil {
			c.snapshot.close()
		}
		f.current = nil
	}
	f.releaseReader()
}

// PageSize returns the bytes of a page.
func (c *Changes) PageSize() int { return c.next.pageSize }

// PageCount returns how many pages the database has after the changes. It is 0 if the file is empty.
func (c *Changes) PageCount() uint32 { return c.next.pageCount }

// Numbers returns the pages that may have changed, in ascending order.
func (c *Changes) Numbers() []uint32 {
	if c.numbers == nil {
		return []uint32{}
	}
	return c.numbers
}

// IsSame reports whether SQLite is known to find the same content as in the state that was accepted last.
func (c *Changes) IsSame() bool { return c.isSame }

// MayBeOld reports whether a page may have changed before the last Accept: no log has named it, and a write to this database can pass for
// a checkpoint.
func (c *Changes) MayBeOld() bool { return c.mayBeOld }

// Sum returns what pagehash.Sum would return for the database after the changes, or 0 if not all pages were ever read.
func (c *Changes) Sum() uint64 {
	known := c.hashesAfter()
	return known.Sum()
}

func (c *Changes) hashesAfter() pagehash.Table {
	known := c.file.accepted.hashes.Clone()
	c.applyTo(&known)
	return known
}

// applyTo changes the hashes of the accepted state, and returns their sum.
func (c *Changes) applyTo(known *pagehash.Table) uint64 {
	known.Resize(c.next.pageCount)
	for i, number := range c.numbers {
		known.Set(number, c.hashes[i])
	}
	return known.Sum()
}

// AreIn reports whether a database has all of these pages already, and no others.
func (c *Changes) AreIn(content dbformat.Content) (bool, error) {
	if content.PageSize() != c.PageSize() || content.PageCount() != c.PageCount() {
		return false, nil
	}
	page := make([]byte, content.PageSize())
	for i, number := range c.numbers {
		if err := content.ReadPage(number, page); err != nil || pagehash.Of(number, page) != c.hashes[i] {
			return false, err
		}
	}
	return true, nil
}

// Equal reports whether other changes since the same accepted state lead to the same pages. They need not be readable any more.
func (c *Changes) Equal(other *Changes) bool {
	return other != nil && c.next.pageCount == other.next.pageCount && c.next.head == other.next.head &&
		slices.Equal(c.numbers, other.numbers) && slices.Equal(c.hashes, other.hashes)
}

// AreWhole reports whether every page can be read.
func (c *Changes) AreWhole() bool { return len(c.numbers) == int(c.PageCount()) }

// ReadPage reads one of the pages.
func (c *Changes) ReadPage(number uint32, dst []byte) error {
	if c.snapshot != nil {
		return c.snapshot.ReadPage(number, dst)
	}
	i, found := slices.BinarySearch(c.numbers, number)
	if !found || len(dst) != c.next.pageSize {
		return fmt.Errorf("cannot read page %d of %s with %d bytes: it has not changed", number, c.file.name, len(dst))
	}
	copy(dst, c.pages[i*len(dst):])
	return nil
}

// Check returns ErrChanged if the pages that were read so far may not be of one state. The caller calls it before it relies on them.
func (c *Changes) Check() error {
	if c.snapshot == nil {
		return nil
	}
	return c.snapshot.check()
}

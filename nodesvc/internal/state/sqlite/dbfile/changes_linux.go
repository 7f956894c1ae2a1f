package dbfile

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
)

// patience is for how long others may change the database while it is read. Then they have to wait, which fails a connection without a busy
// timeout. Writes of requests usually end before, because their clients wait for the responses.
const patience = 250 * time.Millisecond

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
	if f.comparer.current != nil && f.comparer.current.snapshot != nil { // reading them has failed
		began = began.Add(-patience)
	}
	f.comparer.endReading()
	var last error
	err := dbdisk.Retry(wait, func() error {
		if time.Since(began) >= patience {
			f.locks.holdReader()
		}
		if f.comparer.current, last = f.comparer.readChanges(); errors.Is(last, dbformat.ErrChanged) {
			return dbdisk.ErrLocked
		}
		return last
	})
	if err == dbdisk.ErrBusy && last != errWriting {
		err = ErrRestless
	}
	if f.comparer.current == nil || f.comparer.current.snapshot == nil {
		f.locks.releaseReader()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read what has changed in %s: %w", f.name, err)
	}
	if f.locks.hold == holdNone && (f.comparer.current == nil || f.comparer.current.snapshot == nil) {
		f.follower.awaitLog()
	}
	f.journals.begin()
	return f.comparer.current, nil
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

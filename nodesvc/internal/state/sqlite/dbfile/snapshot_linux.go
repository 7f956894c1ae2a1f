package dbfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/journal"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// errWriting is the ErrChanged of a database whose files do not show whether a transaction has ended. Pausing its connection does not help.
var errWriting = fmt.Errorf("%w", dbformat.ErrChanged)

// snapshot is a database as it is after its newest commit: the file, with some pages from a log or a journal in their places. It
// implements Content. What was read from it counts only if check succeeds afterwards.
type snapshot struct {
	file      *File
	began     look
	stat      unix.Stat_t
	pageSize  int
	pageCount uint32 // 0: the file is empty

	log         *os.File // nil: it has no frames
	frames      wal.Cursor
	newest      map[uint32]uint32
	journal     *journal.Journal // nil: no transaction is in one
	journalFile *os.File

	readsFile bool // a page was read from the database itself
	ahead     []byte
	aheadFrom uint32 // the first page in ahead
}

// newest follows the files, and returns their newest state to a caller that will write them. The caller closes it, also after an error.
func (fo *follower) newest() (*snapshot, error) {
	f := fo.file
	if err := fo.follow(); err != nil {
		return &snapshot{file: f}, err
	}
	f.journals.stop()
	return fo.snapshot()
}

// snapshot returns the newest state. The caller has followed the files, and closes the snapshot.
func (fo *follower) snapshot() (*snapshot, error) {
	f := fo.file
	s := &snapshot{file: f, began: fo.looked}
	if err := unix.Fstat(int(f.db.Fd()), &s.stat); err != nil || s.stat.Size == 0 {
		return s, err
	}
	if w := &f.logs; w.frames.Frames > 0 {
		s.log, s.frames, s.newest, s.pageSize, s.pageCount = w.log.File, w.frames, w.newest, w.frames.PageSize, w.frames.PageCount
		if h, err := dbformat.ReadHeader(f.db); err == nil && h.PageSize != s.pageSize {
			return s, fmt.Errorf("%w: pages of the log have %d bytes, those of the database %d", dbformat.ErrDamaged, s.pageSize, h.PageSize)
		}
		return s, s.checkSize(len(s.newest))
	}
	if err := s.openJournal(); err != nil {
		return s, err
	}
	if s.readsFile = true; s.journal != nil {
		s.pageSize, s.pageCount = s.journal.PageSize, s.journal.PageCount
		return s, s.checkSize(len(s.journal.Pages))
	}
	h, err := dbformat.ReadHeader(f.db)
	if err == nil {
		s.pageSize, s.pageCount = h.PageSize, uint32((s.stat.Size+int64(h.PageSize)-1)/int64(h.PageSize))
	}
	return s, err
}

// checkSize refuses a log or journal with some pages that claims a far larger database than the files can hold. SQLite's checkpoint
// allows 64 KiB.
func (s *snapshot) checkSize(pages int) error {
	const unwrittenMax = 1 << 30
	if dbformat.SizeOf(s) > s.stat.Size+int64(pages)*int64(s.pageSize)+unwrittenMax {
		return fmt.Errorf("%w: its log or journal claims %d pages, which its files do not have", dbformat.ErrDamaged, s.pageCount)
	}
	return nil
}

func (s *snapshot) openJournal() (err error) {
	s.journalFile, err = openFile(s.file.path+dbpath.JournalSuffix, unix.O_RDONLY, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if s.journal, err = journal.Read(s.journalFile); s.journal == nil {
		return err
	}
	s.journal.Super = journal.ReadSuper(s.journalFile)
	if s.file.activity.Alias.isCommitted(s.journal.Super, filepath.Dir(s.file.path)) {
		s.journal = nil
	}
	return err
}

// PageSize implements Content.
func (s *snapshot) PageSize() int { return s.pageSize }

// PageCount implements Content.
func (s *snapshot) PageCount() uint32 { return s.pageCount }

// ReadPage implements Content. A page that was never written is empty.
func (s *snapshot) ReadPage(number uint32, dst []byte) error {
	if number == 0 || number > s.pageCount || len(dst) != s.pageSize {
		return fmt.Errorf("cannot read page %d of %d with %d bytes", number, s.pageCount, len(dst))
	}
	if from, at := s.placeOf(number); from != nil {
		if n, err := from.ReadAt(dst, at); n < len(dst) {
			return errors.Join(dbformat.ErrChanged, pageio.IgnoreEOF(err))
		}
		if from == s.journalFile { // the next transaction may have rewritten it, which only shows in the page's number
			var before [4]byte
			if _, err := from.ReadAt(before[:], at-4); err != nil || binary.BigEndian.Uint32(before[:]) != number {
				return errors.Join(dbformat.ErrChanged, pageio.IgnoreEOF(err))
			}
		}
		return nil
	}
	s.readsFile = true
	next := s.aheadFrom + uint32(len(s.ahead)/s.pageSize)
	if number < s.aheadFrom || number >= next {
		pages := uint32(1)
		if number == next { // the caller reads them in their order
			pages = min(uint32(min(8*len(s.ahead), pageio.BufferSize)/s.pageSize), s.pageCount-number+1)
		}
		if err := s.readAhead(number, int(pages)); err != nil {
			return err
		}
	}
	copy(dst, s.ahead[int(number-s.aheadFrom)*s.pageSize:])
	return nil
}

// placeOf returns where a page is, if that is not the database itself.
func (s *snapshot) placeOf(number uint32) (from *os.File, at int64) {
	if frame, found := s.newest[number]; found {
		return s.log, s.frames.Offset(frame) + wal.FrameHeaderSize
	}
	if s.journal != nil {
		if at, found := s.journal.Pages[number]; found {
			return s.journalFile, at
		}
	}
	return nil, 0
}

func (s *snapshot) readAhead(from uint32, pages int) error {
	if s.ahead == nil {
		s.ahead = pageio.Buffers.Get().(*[pageio.BufferSize]byte)[:0]
	}
	s.ahead, s.aheadFrom = s.ahead[:pages*s.pageSize], from
	n, err := s.file.db.ReadAt(s.ahead, int64(from-1)*int64(s.pageSize))
	clear(s.ahead[n:])
	if err = pageio.IgnoreEOF(err); err != nil {
		s.ahead = s.ahead[:0]
	}
	return err
}

// check returns ErrChanged if something that was read may have been overwritten before.
func (s *snapshot) check() error {
	if s.log != nil {
		if err := s.frames.CheckSalt(s.log); err != nil {
			return err
		}
	}
	if !s.readsFile {
		return nil
	}
	// A write shows before its event does, so the writers come first.
	f, isCopying, err := s.file, s.file.follower.isCopying(), s.checkWriters()
	if events := f.activity.read(); events.write > s.began.moment || f.follower.stampNow() != s.began.file {
		return dbformat.ErrChanged
	} else if isCopying && (f.logs.isWriting || events.logWrite > s.began.moment) { // it may have commits that the snapshot lacks
		return errWriting
	}
	return err
}

// checkWriters returns an error if a connection without a log may have written a part of a transaction that no journal takes back.
func (s *snapshot) checkWriters() error {
	if s.log != nil {
		return nil
	}
	f := s.file
	isLocked := dbdisk.IsExclusive(f.db, dbdisk.SharedLock)
	again := snapshot{file: f}
	defer again.close()
	if err := again.openJournal(); err != nil || !again.journal.Equals(s.journal) {
		return errors.Join(dbformat.ErrChanged, err)
	}
	if h, _ := dbformat.ReadHeader(f.db); !isLocked || s.journal != nil || h.WAL {
		return nil
	}
	// With locking_mode=EXCLUSIVE a connection keeps its lock and its journal between transactions.
	if again.journalFile != nil && dbdisk.HasWriter(again.journalFile) {
		return nil
	}
	return errWriting
}

// isCopying reports whether a connection has the locks with which it may copy a log to the database.
func (fo *follower) isCopying() bool {
	f := fo.file
	index := f.logs.index.File
	return dbdisk.IsExclusive(f.db, dbdisk.SharedLock) || index == nil || dbdisk.IsExclusive(index, dbdisk.DatabaseReaderLock)
}

func (s *snapshot) close() {
	closeFile(&s.journalFile)
	if s.ahead != nil {
		pageio.Buffers.Put((*[pageio.BufferSize]byte)(s.ahead[:pageio.BufferSize]))
		s.ahead = nil
	}
}

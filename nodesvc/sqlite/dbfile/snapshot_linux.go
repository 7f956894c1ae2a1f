package dbfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// snapshot is a database as it is after its newest commit: the file, with some pages from a log or a journal in their places. It
// implements Content. What was read from it counts only if check succeeds afterwards.
type snapshot struct {
	file      *File
	began     counts
	stat      unix.Stat_t
	pageSize  int
	pageCount uint32 // 0: the file is empty

	log         *os.File // nil: it has no frames
	frames      frames
	newest      map[uint32]uint32
	journal     *journal // nil: no transaction is in one
	journalFile *os.File

	readsFile bool // a page was read from the database itself
	ahead     []byte
	aheadFrom uint32 // the first page in ahead
}

// snapshot returns the newest state. The log has been followed since the events now. The caller closes the snapshot.
func (f *File) snapshot(now counts) (*snapshot, error) {
	s := &snapshot{file: f, began: now}
	if err := unix.Fstat(int(f.db.Fd()), &s.stat); err != nil || s.stat.Size == 0 {
		return s, err
	}
	if w := &f.wal; w.frames.count > 0 {
		s.log, s.frames, s.newest, s.pageSize, s.pageCount = w.log, w.frames, w.newest, w.frames.pageSize, w.frames.pageCount
		if h, err := f.readHeader(); err == nil && h.pageSize != s.pageSize {
			return s, fmt.Errorf("%w: pages of the log have %d bytes, those of the database %d", ErrDamaged, s.pageSize, h.pageSize)
		}
		return s, nil
	}
	if err := s.openJournal(); err != nil {
		return s, err
	}
	if s.readsFile = true; s.journal != nil {
		s.pageSize, s.pageCount = s.journal.pageSize, s.journal.pageCount
		return s, nil
	}
	h, err := f.readHeader()
	if err == nil {
		s.pageSize, s.pageCount = h.pageSize, uint32((s.stat.Size+int64(h.pageSize)-1)/int64(h.pageSize))
	}
	return s, err
}

func (s *snapshot) openJournal() (err error) {
	s.journalFile, err = openFile(s.file.path+journalSuffix, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	s.journal, err = readJournal(s.journalFile)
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
			return errors.Join(ErrChanged, ignoreEOF(err))
		}
		if from == s.journalFile { // the next transaction may have rewritten it, which only shows in the page's number
			var before [4]byte
			if _, err := from.ReadAt(before[:], at-4); err != nil || binary.BigEndian.Uint32(before[:]) != number {
				return errors.Join(ErrChanged, ignoreEOF(err))
			}
		}
		return nil
	}
	s.readsFile = true
	next := s.aheadFrom + uint32(len(s.ahead)/s.pageSize)
	if number < s.aheadFrom || number >= next {
		pages := uint32(1)
		if number == next { // the caller reads them in their order
			pages = min(uint32(min(8*len(s.ahead), pageBufferSize)/s.pageSize), s.pageCount-number+1)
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
		return s.log, s.frames.offset(frame) + frameHeaderSize
	}
	if s.journal != nil {
		if at, found := s.journal.pages[number]; found {
			return s.journalFile, at
		}
	}
	return nil, 0
}

func (s *snapshot) readAhead(from uint32, pages int) error {
	if s.ahead == nil {
		s.ahead = buffers.Get().(*[pageBufferSize]byte)[:0]
	}
	s.ahead, s.aheadFrom = s.ahead[:pages*s.pageSize], from
	n, err := s.file.db.ReadAt(s.ahead, int64(from-1)*int64(s.pageSize))
	clear(s.ahead[n:])
	if err = ignoreEOF(err); err != nil {
		s.ahead = s.ahead[:0]
	}
	return err
}

// check returns ErrChanged if something that was read may have been overwritten before.
func (s *snapshot) check() error {
	if s.log != nil {
		if err := s.frames.checkSalt(s.log); err != nil {
			return err
		}
	}
	if !s.readsFile {
		return nil
	}
	// A write shows before its event does. So a writer that may be in the middle of one counts too, unless its journal was read.
	isWriting := s.isWriting()
	now := s.file.activity.read()
	if isWriting || now.writes() != s.began.writes() || s.log == nil && now.journalEnds != s.began.journalEnds {
		return ErrChanged
	}
	return nil
}

// isWriting reports whether a connection may be writing pages to the database that the snapshot does not have from elsewhere.
func (s *snapshot) isWriting() bool {
	f := s.file
	if f.isCheckpointing() {
		return true
	}
	if lockedBy(f.db, shared, lockShared) != exclusive {
		return false
	}
	again := snapshot{file: f}
	defer again.close()
	if err := again.openJournal(); err != nil || again.journal != nil {
		return err != nil || s.journal == nil || len(again.journal.pages) != len(s.journal.pages)
	}
	if s.log != nil { // the last connection copies the log back, or keeps the database for itself
		rest := false
		return s.frames.readRest(s.log, func(h *frameHeader) { rest = rest || h.pageCount() > 0 }) != nil || rest
	}
	if f.activity.read().log != logEmpty { // the log has got frames since, which such a connection copies without a lock of the index
		return true
	}
	// The connection has no journal: it has committed, or it is one that writes without. Its first write shows only in the file's time.
	lacksJournal := false
	f.activity.update(func() { lacksJournal = f.activity.lacksJournal })
	return lacksJournal || s.journal != nil || f.timeNow() != s.stat.Mtim.Nano()
}

func (s *snapshot) close() {
	closeFile(&s.journalFile)
	if s.ahead != nil {
		buffers.Put((*[pageBufferSize]byte)(s.ahead[:pageBufferSize]))
		s.ahead = nil
	}
}

package dbfile

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

var (
	errLostCommits = fmt.Errorf("%w: its log (-wal) was removed or has lost commits that no checkpoint had copied", dbformat.ErrDamaged)
	errLogHeader   = fmt.Errorf("%w: its log (-wal) is not what the index (-shm) says", dbformat.ErrDamaged)
)

// indexWait is how long a connection may need to write the header of the index. After that it may have died meanwhile.
const indexWait = 100 * time.Millisecond

// logs follows the logs of a database: one after another, because the last connection deletes each.
type logs struct {
	path     string // of the database
	db       *os.File
	activity *Activity

	log, index beside // the log is only open for reading, so that its Closed events are those of connections
	isJoined   bool   // the File counts as a connection, so the index is valid
	isCurrent  bool   // the last read has succeeded
	isWriting  bool   // a transaction was open then: it can commit without another event
	readAt     uint64 // the moment before the last read that has succeeded
	indexedAt  uint64 // the same for a read that has found the index in use
	progress
}

// progress is how far the open log was read.
type progress struct {
	header wal.IndexHeader // at the last read, if connections were using the index
	frames wal.Cursor
	newest map[uint32]uint32 // page → its newest frame
}

// reading says how the log relates to the position at which the last read had ended.
type reading struct {
	continues  bool // the log has that position, so all commits since were read
	isCounted  bool // or else the index counts exactly the commits that were found
	hasCommits bool // the log has some
	hadCommits bool // so had the one before it, which was removed since, and read to its end
	hasLost    bool // the log has not restarted, and lacks that position
}

// open goes to a position that an earlier File has read. Its frames count as committed, also if they have no checksums.
func (w *logs) open(position wal.Position) error {
	err := w.log.openToRead(w.path + dbpath.LogSuffix)
	if w.frames.Position = position; err != nil || w.log.File == nil || position.Frames == 0 {
		return err
	}
	begun, err := wal.Begin(w.log)
	newest := map[uint32]uint32{}
	if begun.Salt == position.Salt && begun.ReadCommitted(w.log, position.Frames, func(page uint32) { newest[page] = begun.Frames }) == nil &&
		begun.Position == position {
		w.frames, w.newest = begun, newest
		if _, err := os.Lstat(w.path + dbpath.IndexSuffix); err != nil && begun.LacksSums() && w.activity.unsummed.salt != begun.Salt {
			w.activity.unsummed = unindexedCommits{salt: begun.Salt} // they were read before the Activity began
		}
	}
	return err
}

// isSame reports whether the open log is still the database's, or there still is none.
func (w *logs) isSame() bool { return w.log.isAt(w.path + dbpath.LogSuffix) }

// read reads what was committed since the last call, and adds its pages to p. After an error, the next call reads them again.
// isSame is what that method has just returned.
func (w *logs) read(p *pending, isSame bool) (found reading, err error) {
	w.isCurrent = false
	began := w.activity.soFar().now
	hadLog := w.log.File != nil
	if !isSame {
		if hadLog {
			found, err = w.readRemoved(p)
		}
		w.progress = progress{}
		err = errors.Join(err, w.log.openToRead(w.path+dbpath.LogSuffix))
	}
	if w.log.File == nil {
		if w.frames, w.isWriting = (wal.Cursor{}), false; !w.isJoined {
			w.index.close()
		}
	} else if err == nil {
		removed := found
		found, err = w.readLog(p)
		found.hadCommits, found.hasLost = removed.hadCommits, found.hasLost || removed.hasLost
	}
	if w.isCurrent = err == nil; err != nil && hadLog && !isSame {
		p.widen(extentAny)
	}
	if err == nil {
		found.hasLost = found.hasLost || w.hasHiddenWrites()
		w.markRead(began)
	}
	return found, err
}

func (w *logs) markRead(moment uint64) {
	w.readAt = moment
	if w.header.IsValid() {
		w.indexedAt = moment
	}
}

// readRemoved reads the rest of a log that was deleted. Its pages are in the database by now, so it does not matter which were committed.
func (w *logs) readRemoved(p *pending) (found reading, err error) {
	begun, err := wal.Begin(w.log)
	continues, hasLost, continuesErr := w.continues(begun, wal.IndexHeader{}, p)
	if continues {
		begun = w.frames
	}
	found = reading{hadCommits: continues, hasLost: hasLost}
	err = errors.Join(err, continuesErr, begun.ReadRest(w.log, func(h *wal.FrameHeader) {
		p.add(h.Page())
		found.hadCommits = found.hadCommits || h.PageCount() > 0
	}))
	return found, err
}

// continues reports whether the log with these headers still has the frames that were read, of which there are some. If not, hasLost says
// that it has not restarted either.
func (w *logs) continues(begun wal.Cursor, header wal.IndexHeader, p *pending) (continues, hasLost bool, err error) {
	if isDropped, err := w.hasDropped(begun, header); isDropped || err != nil {
		return false, isDropped, err
	}
	if w.frames.Frames == 0 || begun.Salt != w.frames.Salt {
		return false, false, nil
	}
	if w.frames.LacksSums() && w.activity.unsummed.salt == begun.Salt {
		if err := w.frames.ReadLastAgain(w.log, p.add); err != nil {
			return false, false, err
		}
	}
	isIntact, err := w.frames.IsIntact(w.log)
	if isIntact && (!header.IsValid() || header.Frames() >= w.frames.Frames) {
		return true, false, nil
	}
	return false, true, errors.Join(err, begun.CheckSalt(w.log))
}

// readLog reads the open log as far as it is committed.
func (w *logs) readLog(p *pending) (found reading, err error) {
	header, err := w.readIndex()
	if err != nil {
		return found, err
	}
	next, newest, commits := w.frames, w.newest, uint32(0)
	if found.continues = header.IsValid() && header == w.header && next.Frames > 0; !found.continues {
		begun, err := w.begin(header)
		if err == nil {
			found.continues, found.hasLost, err = w.continues(begun, header, p)
		}
		if err != nil {
			return found, err
		}
		next = w.frames
		if !found.continues {
			next, newest, commits = begun, map[uint32]uint32{}, w.readOverwritten(begun, p)
		}
	}
	var pages []uint32
	if err := w.readFrames(&next, header, func(page uint32) { pages = append(pages, page) }); err != nil {
		if err == errWriting && (found.hasLost || w.activity.read().abandoned > w.readAt) { // the frames in doubt are the lost ones
			err = errLostCommits
		}
		return found, err
	}
	for i, page := range pages {
		newest[page] = next.Frames - uint32(len(pages)-1-i)
		p.add(page)
	}
	found.hasCommits = next.Frames > 0
	found.isCounted = !found.continues && header.IsValid() && w.header.IsValid() && header.Commits()-w.header.Commits() == commits+next.Commits
	w.frames, w.newest, w.header = next, newest, header
	return found, nil
}

// readOverwritten reads the commits from before a restart that were not read yet. They are usually still there, after the new frames.
func (w *logs) readOverwritten(begun wal.Cursor, p *pending) (commits uint32) {
	old := w.frames
	if isIntact, _ := old.IsIntact(w.log); isIntact && old.Salt != begun.Salt {
		_ = old.ReadValid(w.log, p.add) // after an error the commits do not add up
	}
	return old.Commits - w.frames.Commits
}

// readIndex returns the header of the index if connections use it, and finds out whether one of them is writing.
func (w *logs) readIndex() (header wal.IndexHeader, err error) {
	if err := w.openIndex(); err != nil {
		return header, err
	}
	w.isWriting = w.index.File != nil && dbdisk.IsExclusive(w.index.File, dbdisk.WriterLock) // first: a commit ends before the lock does
	if header, err = w.liveHeader(); err != nil || !header.IsValid() || w.isWriting || !dbdisk.IsExclusive(w.db, dbdisk.SharedLock) {
		return header, err
	}
	// A connection that has turned to locking_mode=EXCLUSIVE keeps the index, but does not take the writer's lock.
	rest, err := wal.Begin(w.log)
	if rest.Frames = header.Frames(); err == nil {
		err = rest.ReadRest(w.log, func(h *wal.FrameHeader) { w.isWriting = w.isWriting || h.PageCount() > 0 })
	}
	return header, err
}

func (w *logs) openIndex() error {
	if w.isJoined || w.index.isAt(w.path+dbpath.IndexSuffix) {
		return nil
	}
	return w.index.open(w.path + dbpath.IndexSuffix)
}

// liveHeader returns the header of the index if connections use it. Otherwise it may be from before a crash, and the result is zero.
func (w *logs) liveHeader() (header wal.IndexHeader, err error) {
	if w.index.File == nil {
		return header, nil
	}
	err = dbdisk.Retry(indexWait, func() error {
		if !w.isJoined && !dbdisk.IsIndexUsed(w.index.File) {
			return nil
		}
		var info [2 * wal.IndexHeaderSize]byte
		if _, err := w.index.ReadAt(info[:], 0); pageio.IgnoreEOF(err) != nil {
			return err
		}
		h, ok := wal.ParseIndex(info[:])
		if ok {
			header = h
		} else if info != [len(info)]byte{} { // zeros: the first connection is about to read the log by its checksums
			return dbdisk.ErrLocked
		}
		return nil
	})
	// A connection has the old index open for a moment before it locks and empties it. An index gets its log's salt only with
	// the first commit, so it lacks that if its writer was killed just before.
	isOfLog := header.Salt() == w.frames.Salt || header.Frames() == 0 && !w.header.IsValid()
	isOld := isOfLog && header.Frames() < w.frames.Frames && !w.isJoined && dbdisk.LockedBy(w.index.File, dbdisk.Exclusive, dbdisk.InUseLock) != dbdisk.Shared
	if err == dbdisk.ErrBusy || isOld {
		return wal.IndexHeader{}, nil
	}
	return header, err
}

// checkIndex returns an error if connections cannot find the frames that were read, from a block of the index on. They would read earlier
// versions of these pages, and commit on top of them.
func (w *logs) checkIndex(from int) error {
	if !w.header.IsValid() || w.index.File == nil {
		return nil
	}
	if lacks, err := wal.LacksFrames(w.index.File, from, w.header.Frames()); !lacks {
		return err
	}
	if again, err := w.liveHeader(); err != nil || again != w.header { // the log may have restarted
		return err
	}
	return errLogHeader
}

// begin returns the beginning of the log that a header of the index is about.
func (w *logs) begin(header wal.IndexHeader) (wal.Cursor, error) {
	if header.IsValid() && header.Frames() == 0 {
		return wal.Cursor{}, nil
	}
	begun, err := wal.Begin(w.log)
	if err == nil && header.IsValid() && (begun.PageSize == 0 || begun.Salt != header.Salt()) {
		err = w.mismatch(header)
	}
	return begun, err
}

// mismatch returns the error for a log that does not have what a header of the index says.
func (w *logs) mismatch(header wal.IndexHeader) error {
	if again, err := w.liveHeader(); err != nil || again != header || !w.isSame() {
		return errors.Join(dbformat.ErrChanged, err)
	}
	return errLogHeader
}

// readFrames reads on to the last commit: by the index, or without one by the checksums and unindexed_linux.go.
func (w *logs) readFrames(l *wal.Cursor, header wal.IndexHeader, each func(page uint32)) error {
	if header.IsValid() {
		err := l.ReadCommitted(w.log, header.Frames(), each)
		if err == dbformat.ErrChanged {
			err = w.mismatch(header)
		}
		return err
	}
	err := l.ReadValid(w.log, each)
	if err == nil {
		err = w.readUnsummed(l, each)
	}
	err = cmp.Or(l.CheckSalt(w.log), err) // a restart looks like the log's end
	// A connection that has come meanwhile may have a commit with checksums that is not in its index yet.
	if again, _ := w.readIndex(); again.IsValid() {
		return dbformat.ErrChanged
	}
	return err
}

func (w *logs) close() {
	w.log.close()
	w.index.close()
}

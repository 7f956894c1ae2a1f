package dbfile

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

var (
	errLostCommits = fmt.Errorf("%w: its log (-wal) was removed or has lost commits that no checkpoint had copied", dbformat.ErrDamaged)
	errLogHeader   = fmt.Errorf("%w: its log (-wal) is not what the index (-shm) says", dbformat.ErrDamaged)
	errNoChecksums = fmt.Errorf("%w: SQLite has committed frames without checksums, which only an index (-shm) tells from others; "+
		"remove PRAGMA locking_mode=EXCLUSIVE from the service", dbformat.ErrUnsupported)
)

const (
	// indexWait is how long a connection may need to write the header of the index. After that it may have died meanwhile.
	indexWait = 100 * time.Millisecond
	// checksumWait is how long it may pause while it adds the checksums of a transaction that has overwritten its own frames.
	checksumWait = time.Second
)

var indexBlocks = sync.Pool{New: func() any { return new(indexBlock) }}

// wal follows the logs of a database: one after another, because the last connection deletes each.
type wal struct {
	path string // of the database
	db   *os.File

	log, index beside
	isJoined   bool // the File counts as a connection, so the index is valid
	isCurrent  bool // the last read has succeeded
	isWriting  bool // a transaction was open then: it can commit without another event
	progress
}

// progress is how far the open log was read.
type progress struct {
	header indexHeader // at the last read, if connections were using the index
	frames frames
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
func (w *wal) open(position Position) error {
	err := w.log.open(w.path + dbpath.LogSuffix)
	if w.frames.Position = position; err != nil || w.log.File == nil || position.Frames == 0 {
		return err
	}
	begun, err := beginFrames(w.log)
	newest := map[uint32]uint32{}
	if begun.Salt == position.Salt && begun.readCommitted(w.log, position.Frames, func(page uint32) { newest[page] = begun.Frames }) == nil &&
		begun.Position == position {
		w.frames, w.newest = begun, newest
	}
	return err
}

// isSame reports whether the open log is still the database's, or there still is none.
func (w *wal) isSame() bool { return w.log.isAt(w.path + dbpath.LogSuffix) }

// read reads what was committed since the last call, and adds its pages to p. After an error, the next call reads them again.
// isSame is what that method has just returned.
func (w *wal) read(p *pending, isSame bool) (found reading, err error) {
	w.isCurrent = false
	hadLog := w.log.File != nil
	if !isSame {
		if hadLog {
			found, err = w.readRemoved(p)
		}
		w.progress = progress{}
		err = errors.Join(err, w.log.open(w.path+dbpath.LogSuffix))
	}
	if w.log.File == nil {
		if w.frames, w.isWriting = (frames{}), false; !w.isJoined {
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
	return found, err
}

// readRemoved reads the rest of a log that was deleted. Its pages are in the database by now, so it does not matter which were committed.
func (w *wal) readRemoved(p *pending) (found reading, err error) {
	begun, err := beginFrames(w.log)
	continues, hasLost, continuesErr := w.continues(begun, indexHeader{})
	if continues {
		begun = w.frames
	}
	found = reading{hadCommits: continues, hasLost: hasLost}
	err = errors.Join(err, continuesErr, begun.readRest(w.log, func(h *frameHeader) {
		p.add(h.page())
		found.hadCommits = found.hadCommits || h.pageCount() > 0
	}))
	return found, err
}

// continues reports whether the log with these headers still has the frames that were read, of which there are some. If not, hasLost says
// that it has not restarted either.
func (w *wal) continues(begun frames, header indexHeader) (continues, hasLost bool, err error) {
	if w.frames.Frames == 0 || begun.Salt != w.frames.Salt {
		return false, false, nil
	}
	isIntact, err := w.frames.isIntact(w.log)
	if isIntact && (!header.isValid() || header.frames() >= w.frames.Frames) {
		return true, false, nil
	}
	return false, true, errors.Join(err, begun.checkSalt(w.log))
}

// readLog reads the open log as far as it is committed.
func (w *wal) readLog(p *pending) (found reading, err error) {
	header, err := w.readIndex()
	if err != nil {
		return found, err
	}
	next, newest, commits := w.frames, w.newest, uint32(0)
	if found.continues = header.isValid() && header == w.header && next.Frames > 0; !found.continues {
		begun, err := w.begin(header)
		if err == nil {
			found.continues, found.hasLost, err = w.continues(begun, header)
		}
		if err != nil {
			return found, err
		}
		if !found.continues {
			next, newest, commits = begun, map[uint32]uint32{}, w.readOverwritten(begun, p)
		}
	}
	var pages []uint32
	if err := w.readFrames(&next, header, func(page uint32) { pages = append(pages, page) }); err != nil {
		return found, err
	}
	for i, page := range pages {
		newest[page] = next.Frames - uint32(len(pages)-1-i)
		p.add(page)
	}
	found.hasCommits = next.Frames > 0
	found.isCounted = !found.continues && header.isValid() && w.header.isValid() && header.commits()-w.header.commits() == commits+next.commits
	w.frames, w.newest, w.header = next, newest, header
	return found, nil
}

// readOverwritten reads the commits from before a restart that were not read yet. They are usually still there, after the new frames.
func (w *wal) readOverwritten(begun frames, p *pending) (commits uint32) {
	old := w.frames
	if isIntact, _ := old.isIntact(w.log); isIntact && old.Salt != begun.Salt {
		_ = old.readValid(w.log, p.add) // after an error the commits do not add up
	}
	return old.commits - w.frames.commits
}

// readIndex returns the header of the index if connections use it, and finds out whether one of them is writing.
func (w *wal) readIndex() (header indexHeader, err error) {
	if err := w.openIndex(); err != nil {
		return header, err
	}
	w.isWriting = w.index.File != nil && dbdisk.LockedBy(w.index.File, dbdisk.Shared, dbdisk.LockWriter) == dbdisk.Exclusive // first: a commit ends before the lock does
	if header, err = w.liveHeader(); err != nil || !header.isValid() || w.isWriting || dbdisk.LockedBy(w.db, dbdisk.Shared, dbdisk.LockShared) != dbdisk.Exclusive {
		return header, err
	}
	// A connection that has turned to locking_mode=EXCLUSIVE keeps the index, but does not take the writer's lock.
	rest, err := beginFrames(w.log)
	if rest.Frames = header.frames(); err == nil {
		err = rest.readRest(w.log, func(h *frameHeader) { w.isWriting = w.isWriting || h.pageCount() > 0 })
	}
	return header, err
}

func (w *wal) openIndex() error {
	if w.isJoined || w.index.isAt(w.path+dbpath.IndexSuffix) {
		return nil
	}
	return w.index.open(w.path + dbpath.IndexSuffix)
}

// liveHeader returns the header of the index if connections use it. Otherwise it may be from before a crash, and the result is zero.
func (w *wal) liveHeader() (header indexHeader, err error) {
	if w.index.File == nil {
		return header, nil
	}
	err = dbdisk.Retry(indexWait, func() error {
		if !w.isJoined && !dbdisk.IsIndexUsed(w.index.File) {
			return nil
		}
		var info [2 * indexHeaderSize]byte
		if _, err := w.index.ReadAt(info[:], 0); ignoreEOF(err) != nil {
			return err
		}
		h, ok := parseIndex(info[:])
		if ok {
			header = h
		} else if info != [len(info)]byte{} { // zeros: the first connection is about to read the log by its checksums
			return dbdisk.ErrLocked
		}
		return nil
	})
	// A connection has the old index open for a moment before it locks and empties it. An index gets its log's salt only with
	// the first commit, so it lacks that if its writer was killed just before.
	isOfLog := header.salt() == w.frames.Salt || header.frames() == 0 && !w.header.isValid()
	isOld := isOfLog && header.frames() < w.frames.Frames && !w.isJoined && dbdisk.LockedBy(w.index.File, dbdisk.Exclusive, dbdisk.LockInUse) != dbdisk.Shared
	if err == dbdisk.ErrBusy || isOld {
		return indexHeader{}, nil
	}
	return header, err
}

// checkIndex returns an error if connections cannot find the frames that were read, from a block of the index on. They would read earlier
// versions of these pages, and commit on top of them.
func (w *wal) checkIndex(from int) error {
	last, block := w.header.frames(), indexBlocks.Get().(*indexBlock)
	defer indexBlocks.Put(block)
	for number := from; w.header.isValid() && w.index.File != nil && last > 0 && number <= blockOf(last); number++ {
		block.number = number
		if n, err := w.index.ReadAt(block.data[:], int64(number)*indexBlockSize); n < indexBlockSize {
			return ignoreEOF(err) // a connection has emptied it
		}
		if !block.has(last) {
			if again, err := w.liveHeader(); err != nil || again != w.header { // the log may have restarted
				return err
			}
			return errLogHeader
		}
	}
	return nil
}

// begin returns the beginning of the log that a header of the index is about.
func (w *wal) begin(header indexHeader) (frames, error) {
	if header.isValid() && header.frames() == 0 {
		return frames{}, nil
	}
	begun, err := beginFrames(w.log)
	if err == nil && header.isValid() && (begun.pageSize == 0 || begun.Salt != header.salt()) {
		err = w.mismatch(header)
	}
	return begun, err
}

// mismatch returns the error for a log that does not have what a header of the index says.
func (w *wal) mismatch(header indexHeader) error {
	if again, err := w.liveHeader(); err != nil || again != header || !w.isSame() {
		return errors.Join(dbformat.ErrChanged, err)
	}
	return errLogHeader
}

// readFrames reads on to the last commit: by the index, or without one by the checksums.
func (w *wal) readFrames(l *frames, header indexHeader, each func(page uint32)) error {
	if header.isValid() {
		err := l.readCommitted(w.log, header.frames(), each)
		if err == dbformat.ErrChanged {
			err = w.mismatch(header)
		}
		return err
	}
	err := errors.Join(l.readValid(w.log, each), l.checkSalt(w.log), w.checkRest(l)) // a restart looks like the log's end
	// A connection that has come meanwhile may have a commit with checksums that is not in its index yet.
	if again, _ := w.readIndex(); again.isValid() {
		return dbformat.ErrChanged
	}
	return err
}

// checkRest returns an error if a connection that needs no index has a commit after the last one with checksums.
func (w *wal) checkRest(l *frames) error {
	isCommitted := false
	err := l.readRest(w.log, func(h *frameHeader) {
		isCommitted = isCommitted || h.salt() == [8]byte{} && h.pageCount() > 0
	})
	if !isCommitted || w.index.File != nil || dbdisk.LockedBy(w.db, dbdisk.Shared, dbdisk.LockShared) != dbdisk.Exclusive {
		return err
	}
	if info, err := w.log.Stat(); err != nil || time.Since(info.ModTime()).Abs() < checksumWait {
		return errors.Join(dbformat.ErrChanged, err)
	}
	return errNoChecksums
}

func (w *wal) close() {
	w.log.close()
	w.index.close()
}

package dbfile

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

var (
	errLostCommits = fmt.Errorf("%w: its log (-wal) was removed or has lost commits that no checkpoint had copied", ErrDamaged)
	errLogHeader   = fmt.Errorf("%w: its log (-wal) is not what the index (-shm) says", ErrDamaged)
	errNoChecksums = fmt.Errorf("%w: SQLite has committed frames without checksums, which only an index (-shm) tells from others; "+
		"remove PRAGMA locking_mode=EXCLUSIVE from the service", ErrUnsupported)
)

const (
	// indexWait is how long a connection may need to write the header of the index. After that it may have died meanwhile.
	indexWait = 100 * time.Millisecond
	// checksumWait is how long it may pause while it adds the checksums of a transaction that has overwritten its own frames.
	checksumWait = time.Second
)

// wal follows the logs of a database: one after another, because the last connection deletes each.
type wal struct {
	path     string // of the database
	db       *os.File
	activity *Activity

	log, index *os.File // nil: there is none
	isJoined   bool     // the File counts as a connection, so the index is valid
	isOpened   bool     // the files were looked for
	isBegun    bool     // follow has succeeded: frames that it finds from now on are new

	seen      counts      // before the last read
	header    indexHeader // at the last read, if connections were using the index
	isWriting bool        // a transaction was open then: it can commit without another event
	frames    frames
	newest    map[uint32]uint32 // page → its newest frame
	// uncopied is one more than the count of checkpoints at a time when only the log had the last commit; 0: there was no such time.
	uncopied uint64
}

// follow reads what was committed since the last call, and adds its pages to p. now are the events so far.
func (w *wal) follow(now counts, p *pending) error {
	if now.lostLogs != w.seen.lostLogs {
		p.widen(extentAny)
	}
	isNew := !w.isOpened || now.logs != w.seen.logs
	isQuiet := now.logWrites == w.seen.logWrites && now.indexEvents == w.seen.indexEvents && now.checkpoints == w.seen.checkpoints
	if !isNew && !w.isWriting && isQuiet {
		w.seen = now
		return nil
	}
	err := w.reopen(now, isNew, p)
	before := w.frames.last
	if err == nil && w.log != nil {
		err = w.read(p)
	} else if err == nil && now.log >= logWritten { // its removal shows before the event does
		p.widen(extentAny)
	}
	if err != nil {
		w.isWriting = true // the next call reads again
		return err
	}
	w.tellActivity(now, w.frames.last != before)
	w.seen, w.isBegun = now, true
	return nil
}

// reopen opens the files that are beside the database now.
func (w *wal) reopen(now counts, isNew bool, p *pending) (err error) {
	if isNew {
		if err := w.finish(now, p); err != nil {
			return err
		}
		if w.log, err = openBeside(w.path + logSuffix); err != nil {
			return err
		}
		if w.log != nil && !w.activity.holdLog(now) {
			closeFile(&w.log)
			return ErrChanged
		}
		w.isOpened = true
	}
	if w.isJoined || w.index != nil && !isNew && now.indexEvents == w.seen.indexEvents {
		return nil
	}
	if closeFile(&w.index); w.log != nil {
		w.index, err = openBeside(w.path + indexSuffix)
	}
	return err
}

// finish reads the rest of a log that was deleted. Its pages are in the database by now.
func (w *wal) finish(now counts, p *pending) error {
	if w.log == nil {
		return nil
	}
	defer w.forget()
	begun, err := beginFrames(w.log)
	continues, continuesErr := w.continues(begun)
	if w.lostCommits(now) {
		p.damage = errLostCommits
	}
	if !continues {
		if w.frames = begun; w.mayHaveRestarted(now) {
			p.widen(extentAny)
		}
	}
	if err = errors.Join(err, continuesErr, w.frames.readRest(w.log, func(h *frameHeader) { p.add(h.page()) })); err != nil {
		p.widen(extentAny)
	}
	return err
}

// forget closes the log. The next call of follow reads the one that is there from its beginning.
func (w *wal) forget() {
	closeFile(&w.log)
	w.activity.update(func() { w.activity.isLogHeld = false })
	w.isOpened, w.isWriting, w.header, w.frames, w.newest, w.uncopied = false, false, indexHeader{}, frames{}, nil, 0
}

// continues reports whether the log with this header still has the frames that were read, of which there are some.
func (w *wal) continues(begun frames) (bool, error) {
	if w.frames.count == 0 || begun.salt != w.frames.salt {
		return false, nil
	}
	return w.frames.isIntact(w.log)
}

// mayHaveRestarted reports whether frames may have been overwritten before they were read. That takes a checkpoint, and a write after it.
// That write may be under way: the index and the log show a restart before its event does.
func (w *wal) mayHaveRestarted(now counts) bool {
	return now.checkpoints != w.seen.checkpoints && (now.rewrites != w.seen.rewrites || now.log == logCopied)
}

// lostCommits reports whether the frames that were read, and are gone now, had the only copy of a commit.
func (w *wal) lostCommits(now counts) bool {
	return w.frames.count > 0 && now.checkpoints+1 == w.uncopied
}

// read reads the open log as far as it is committed.
func (w *wal) read(p *pending) error {
	w.isWriting = w.index != nil && lockedBy(w.index, shared, lockWriter) == exclusive // first: a commit ends before the lock does
	header, err := w.liveHeader()
	if err == nil && header.isValid() && !w.isWriting {
		w.isWriting, err = w.isCommittingAlone(header)
	}
	if err != nil || header.isValid() && header == w.header {
		return err
	}
	begun, err := w.begin(header)
	if err != nil {
		return err
	}
	continues, err := w.continues(begun)
	switch {
	case err != nil:
		return err
	case continues && header.isValid() && header.frames() < w.frames.count && w.isWriting:
		return nil // a commit was read by its checksums before it has reached the index
	case continues && (!header.isValid() || header.frames() >= w.frames.count):
		err = w.readFrames(header, p)
	default:
		err = w.readRestarted(begun, header, p)
	}
	if w.header = header; err != nil {
		w.header, w.frames, w.newest = indexHeader{}, frames{}, nil
		p.widen(extentAny)
	}
	return err
}

// isCommittingAlone reports whether a commit is in the log and not yet in a header of the index. A connection that has turned to
// locking_mode=EXCLUSIVE keeps the index, but does not take the writer's lock.
func (w *wal) isCommittingAlone(header indexHeader) (isCommitting bool, err error) {
	if lockedBy(w.db, shared, lockShared) != exclusive {
		return false, nil
	}
	rest, err := beginFrames(w.log)
	if rest.count = header.frames(); err == nil {
		err = rest.readRest(w.log, func(h *frameHeader) { isCommitting = isCommitting || h.pageCount() > 0 && h.salt() == rest.salt })
	}
	return isCommitting, err
}

// liveHeader returns the header of the index if connections use it. Otherwise it may be from before a crash, and the result is zero.
func (w *wal) liveHeader() (header indexHeader, err error) {
	if w.index == nil {
		return header, nil
	}
	err = retry(indexWait, func() error {
		if !w.isJoined && lockedBy(w.index, exclusive, lockInUse) != shared {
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
			return errLocked
		}
		return nil
	})
	if err == ErrBusy {
		return header, nil
	}
	return header, err
}

// begin returns the beginning of the log that a header of the index is about.
func (w *wal) begin(header indexHeader) (frames, error) {
	if header.isValid() && header.frames() == 0 {
		return frames{}, nil
	}
	begun, err := beginFrames(w.log)
	if err == nil && header.isValid() && (begun.pageSize == 0 || begun.salt != header.salt()) {
		err = w.mismatch(header)
	}
	return begun, err
}

// mismatch returns the error for a log that does not have what a header of the index says.
func (w *wal) mismatch(header indexHeader) error {
	var log unix.Stat_t
	if again, err := w.liveHeader(); err != nil || again != header || unix.Fstat(int(w.log.Fd()), &log) != nil || log.Nlink == 0 {
		return errors.Join(ErrChanged, err)
	}
	return errLogHeader
}

// readRestarted reads a log from its beginning. Commits before the restart that were not read yet are usually still there, after the new
// frames. The index counts commits, which shows whether all were found.
func (w *wal) readRestarted(begun frames, header indexHeader, p *pending) error {
	old, before := w.frames, w.frames.commits
	if w.lostCommits(w.activity.read()) {
		p.damage = errLostCommits
	}
	if isIntact, err := old.isIntact(w.log); err == nil && isIntact && old.count > 0 && old.salt != begun.salt {
		_ = old.readValid(w.log, func(page, _ uint32) { p.add(page) }) // after an error the commits do not add up
	}
	w.frames, w.newest, w.uncopied = begun, nil, 0
	if err := w.readFrames(header, p); err != nil {
		return err
	}
	now := w.activity.read()
	isCounted := header.isValid() && w.header.isValid() && now.indexEvents == w.seen.indexEvents &&
		header.commits()-w.header.commits() == old.commits-before+w.frames.commits
	if w.mayHaveRestarted(now) && !isCounted {
		p.widen(extentAny)
	}
	return nil
}

// readFrames reads on to the last commit.
func (w *wal) readFrames(header indexHeader, p *pending) (err error) {
	if w.newest == nil {
		w.newest = map[uint32]uint32{}
	}
	each := func(page, frame uint32) {
		w.newest[page] = frame
		p.add(page)
	}
	if !header.isValid() {
		err = errors.Join(w.frames.readValid(w.log, each), w.frames.checkSalt(w.log), w.checkRest()) // a restart looks like the log's end
	} else if err = w.frames.readCommitted(w.log, header.frames(), each); err == ErrChanged {
		err = w.mismatch(header)
	}
	return err
}

// checkRest returns an error if a connection that needs no index has a commit after the last one with checksums.
func (w *wal) checkRest() error {
	isCommitted := false
	err := w.frames.readRest(w.log, func(h *frameHeader) {
		isCommitted = isCommitted || h.salt() == [8]byte{} && h.pageCount() > 0
	})
	if !isCommitted || w.index != nil || lockedBy(w.db, shared, lockShared) != exclusive {
		return err
	}
	if info, err := w.log.Stat(); err != nil || time.Since(info.ModTime()).Abs() < checksumWait {
		return errors.Join(ErrChanged, err)
	}
	return errNoChecksums
}

// tellActivity says whether there are frames that a checkpoint could copy, unless the log has been written since now.
func (w *wal) tellActivity(now counts, hasNewCommits bool) {
	a := w.activity
	a.update(func() {
		switch {
		case a.now.logWrites != now.logWrites || a.now.logs != now.logs || w.isWriting:
		case w.frames.count == 0:
			a.log = logEmpty
		case a.log == logEmpty:
			a.log = logOld
		case a.log == logWritten && hasNewCommits && w.isBegun && a.now.checkpoints == w.seen.checkpoints:
			w.uncopied = a.now.checkpoints + 1
		}
	})
}

func (w *wal) close() {
	w.forget()
	closeFile(&w.index)
}

package dbfile

import (
	"errors"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// With locking_mode=EXCLUSIVE, a connection keeps the index of its log in its own memory. Checksums then say what is committed, except
// after an unsummed commit (wal/unsummed.go). This file decides about the frames after the last right checksum:
//
//   - They are committed up to the last ending that the open connection has written since the log's restart.
//   - If the census cannot tell who has written that ending, the database is busy until the connection commits again or closes.
//   - Without a connection they do not count, because SQLite's recovery drops them (dropped_linux.go).

// pageWait is how long a connection may pause between the header and the page of a frame. Without a checksum, nothing else shows that the
// page was written. If the connection pauses for longer, a later look corrects the page.
const pageWait = time.Second

// readUnsummed reads on to the last commit of a connection that has no index.
func (w *logs) readUnsummed(l *wal.Cursor, each func(page uint32)) error {
	if l.PageSize == 0 {
		return nil
	}
	w.noteUnindexed()
	if err := w.updateCensus(l); err != nil {
		return err
	}
	candidates, err := l.Candidates(w.log)
	if err != nil || len(candidates) == 0 {
		return err
	}
	if !w.hasConnection() {
		return w.checkAbandoned(*l)
	}
	census := &w.activity.census
	candidates = slices.DeleteFunc(candidates, func(c wal.Candidate) bool { return c.FollowsGap && census.doubts(c) }) // they are overwritten
	if len(candidates) == 0 {
		return nil
	}
	last := candidates[len(candidates)-1]
	if last.FollowsGap || census.doubts(last) {
		return errWriting
	}
	if !last.IsWhole {
		if err := w.awaitPage(l, last); err != nil {
			return err
		}
	}
	if err := l.ReadThrough(w.log, last, each); err != nil {
		return err
	}
	events := w.activity.read()
	if events.hasClosedLog(census.moment) {
		return dbformat.ErrChanged
	}
	w.activity.unsummed = unindexedCommits{l.Salt, events.now}
	return nil
}

// noteUnindexed lets the Activity recognize the kill of a connection that has no index.
func (w *logs) noteUnindexed() {
	events := w.activity.soFar()
	if !events.lacksIndex() && w.hasConnection() && !dbdisk.IsIndexUsed(w.index.File) {
		w.activity.update(func() { w.activity.last.noIndex = events.now + 1 })
	}
}

func (w *logs) updateCensus(l *wal.Cursor) error {
	events, old := w.activity.soFar(), &w.activity.census
	followsClose := events.hasClosedLog(old.moment)
	if old.salt == l.Salt && !followsClose {
		return nil
	}
	endings, err := l.Endings(w.log)
	if err == nil {
		*old = census{salt: l.Salt, moment: events.now, followsClose: followsClose, endings: endings}
	}
	return err
}

// hasConnection reports whether a connection has the log open. It may have no lock, or have lost that.
func (w *logs) hasConnection() bool {
	if dbdisk.IsExclusive(w.db, dbdisk.SharedLock) {
		return true
	}
	isOpen, _ := dbdisk.IsOpenElsewhere(w.log.File)
	return isOpen && dbdisk.HasWriter(w.log.File)
}

// checkAbandoned returns an error if a killed connection may have committed the candidates after a cursor since the last Mark.
func (w *logs) checkAbandoned(l wal.Cursor) error {
	if w.index.File != nil || w.activity.IsUnchanged() {
		return nil
	}
	read := l.Frames
	if err := l.ReadValid(w.log, func(uint32) {}); err != nil || l.Frames > read || !w.isSame() { // it has gone on before its end
		return errors.Join(dbformat.ErrChanged, err)
	}
	return errLostCommits
}

// awaitPage waits until the writer of a candidate has gone on, or has had pageWait to write its page.
func (w *logs) awaitPage(l *wal.Cursor, c wal.Candidate) error {
	before, err := l.HeadersAt(w.log, c.Number)
	info, statErr := w.log.Stat()
	if err = errors.Join(err, statErr); err != nil || before[0] != c.Header {
		return errors.Join(dbformat.ErrChanged, err)
	}
	err = dbdisk.Retry(min(pageWait, pageWait-time.Since(info.ModTime())), func() error {
		if now, err := l.HeadersAt(w.log, c.Number); err != nil || now != before {
			return err
		}
		if !w.hasConnection() {
			return dbformat.ErrChanged
		}
		return dbdisk.ErrLocked
	})
	if err == dbdisk.ErrBusy {
		return nil
	}
	return err
}

// Unsummed returns the salt of the log and how many of its frames are committed, if SQLite's recovery would drop some of them. Otherwise
// frames is 0.
func (f *File) Unsummed() (salt [8]byte, frames uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.logs.frames.LacksSums() {
		return salt, 0
	}
	return f.logs.frames.Salt, f.logs.frames.Frames
}

package dbfile

import (
	"maps"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// eventWait is how long a write of a checkpoint may take. Linux sets the file's time before the write, and sends the event after it.
const eventWait = time.Second

// follower looks at the files, and adds to the File's pending pages what may have changed since its last look. It compares no pages.
type follower struct {
	file      *File
	looked    look   // when the files were last followed
	openUntil uint64 // just after the last look that has found a transaction open, which commits without another event
}

// look says how far the files were followed. Both parts are from before the log was read.
type look struct {
	moment uint64
	file   Stamp
}

// lookNow reads the stamp last, so that a write which changes it later also has a later event.
func (fo *follower) lookNow() look { return look{fo.file.activity.read().now, fo.stampNow()} }

// follow adds to the pending pages what may have changed since the last look. The package's comment says why that is all.
//
// A look that overlaps a checkpoint may see writes without the commits or events that explain them. It is repeated, because a comparison
// of all pages takes long, and takes a flipped bit for a write.
func (fo *follower) follow() error {
	if err := dbdisk.Retry(eventWait, func() error { return fo.followOnce(true) }); err != dbdisk.ErrBusy {
		return err
	}
	return fo.followOnce(false)
}

// followOnce takes one look. With mayRepeat, it may take that back, and return errLocked.
func (fo *follower) followOnce(mayRepeat bool) error {
	f := fo.file
	before, now := fo.looked, fo.lookNow()
	if now == before && f.logs.isCurrent && !f.logs.isWriting {
		return nil
	}
	if f.journals.follow() {
		fo.markIfAccepted()
		return nil
	}
	isSameLog := f.logs.isSame()
	if !isSameLog { // the checkpoint that has removed a log belongs to the look that reads its rest
		now = fo.lookNow()
	}
	file, events, earlier := now.file, f.activity.soFar(), f.logs.progress
	found, err := f.logs.read(&f.pending, isSameLog)
	if err != nil {
		return err
	}
	if f.logs.isWriting {
		fo.openUntil = now.moment + 1
	}
	if !found.continues { // a log shows its restart before the event does, but after the events of the checkpoint
		file, events = fo.stampNow(), f.activity.read()
	}
	isWritten := file != before.file || events.write > before.moment
	isCounted := found.isCounted && events.index <= before.moment
	wasRead := found.hadCommits || found.hasCommits && events.logRemoval <= before.moment // the log that a checkpoint has copied
	mayRepeat = mayRepeat && isSameLog && f.logs.log.File != nil && !found.hasLost && events.gap <= before.moment
	if isCopied := fo.isLogCopied(before, events, found); isCopied || events.foreign > before.moment {
		f.pending.suspect(extentForeign)
		f.pending.hasCopiedLog = f.pending.hasCopiedLog || isCopied
	} else if isWritten && file.Size <= SmallMax {
		f.pending.suspect(extentAny)
	}
	switch {
	case events.loss > before.moment:
		f.pending.widen(extentForeign)
	case !isWritten, found.continues, isCounted:
	case wasRead && events.write > before.moment && events.gap <= before.moment:
	case mayRepeat && f.pending.extent == extentNamed && fo.overlapsCheckpoint(now, found.hasCommits && events.write <= before.moment):
		f.logs.progress = earlier
		return dbdisk.ErrLocked
	default:
		f.pending.widen(extentAny)
	}
	if found.hasLost || !found.continues && !isCounted && !isWritten && fo.lacks(earlier.frames.Position, before) {
		f.pending.damage = errLostCommits
	}
	fo.looked = now
	fo.markIfAccepted()
	return nil
}

// markIfAccepted takes the mark of the last look, unless that has found changes.
func (fo *follower) markIfAccepted() {
	f := fo.file
	if f.pending.isEmpty() && f.comparer.current == nil {
		fo.setMark(fo.markNow())
	}
}

// isLogCopied reports whether a log has come since a look that no connection has written, such as one from a backup. SQLite would take its
// frames for commits. A connection makes an index before it writes a log, or else keeps the database locked until it has copied the log back.
func (fo *follower) isLogCopied(before look, events moments, found reading) bool {
	f := fo.file
	isUnindexed := events.unindexed > before.moment
	isMovedIn := found.hasCommits && events.logArrival > max(before.moment, events.logWrite, events.index) && events.loss <= before.moment
	switch {
	case f.accepted.Inode != f.stat.Ino || !isUnindexed && !isMovedIn:
		return false
	case isUnindexed && events.index > events.unindexed:
		return true
	case dbdisk.IsExclusive(f.db, dbdisk.SharedLock) || f.IsOpenElsewhere():
		return false
	}
	now := f.activity.read() // a process that has ended meanwhile has closed the database
	return max(now.write, now.close) <= events.logArrival
}

// overlapsCheckpoint reports whether a checkpoint may have gone on since a look, or may still send the event that the look lacks.
func (fo *follower) overlapsCheckpoint(l look, lacksEvent bool) bool {
	isCopying, events := fo.isCopying(), fo.file.activity.read() // in this order: a checkpoint keeps its locks until its events are sent
	return isCopying && lacksEvent || max(events.write, events.logRemoval) > l.moment || fo.stampNow() != l.file
}

// lacks reports whether the commit at a position that the log no longer has was not copied to the file either, which is as it was at a
// look.
func (fo *follower) lacks(position wal.Position, before look) bool {
	f := fo.file
	number := (*wal.FrameHeader)(&position.Last).Page()
	if position.Frames == 0 || f.logs.newest[number] != 0 {
		return false
	}
	page := make([]byte, f.PageSize())
	_, err := f.db.ReadAt(page, int64(number-1)*int64(len(page)))
	return (err != nil || pagehash.Of(number, page) != position.LastPage) && fo.stampNow() == before.file && f.activity.read().write <= before.moment
}

// stampNow returns the stamp of the database's own file.
func (fo *follower) stampNow() Stamp {
	var s unix.Stat_t
	_ = unix.Fstat(int(fo.file.db.Fd()), &s) // the descriptor is valid
	return stampOf(&s)
}

// markNow returns the mark of the last look, without a sum, and its moment.
func (fo *follower) markNow() (Mark, uint64) {
	f := fo.file
	mark := Mark{Stamp: fo.looked.file, Position: f.logs.frames.Position}
	if log := f.logs.log.stamp; log.Size > 0 {
		mark.LogSize, mark.LogWritten = log.Size, log.Written
	}
	return mark, fo.looked.moment
}

// setMark says that the accepted state is that of a look.
func (fo *follower) setMark(mark Mark, moment uint64) {
	f := fo.file
	f.accepted.Stamp, f.accepted.Position, f.accepted.moment = mark.Stamp, mark.Position, moment
	f.activity.update(func() { f.activity.marked = moment })
}

// resume follows the files from their present state on, which is the File's own work. It has others locked out.
func (fo *follower) resume() error {
	f := fo.file
	f.journals.stop()
	f.journals.next.close()
	f.logs.progress, fo.looked = progress{}, fo.lookNow()
	f.replaced() // for Info
	if _, err := f.logs.read(&pending{}, f.logs.isSame()); err != nil {
		return err
	}
	f.activity.update(func() { f.activity.hasFrames, f.activity.isOpen = f.logs.frames.Frames > 0, false })
	if f.pending.isEmpty() {
		fo.setMark(fo.markNow())
	}
	return nil
}

// Pending looks at the files, and says which pages the next call of Changes will compare: those for which isNamed is true, or all.
// isAny is false if it will find nothing. After an error, it will return that error.
func (f *File) Pending() (isNamed func(page uint32) bool, isAll, isAny bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.endReading()
	isAll = f.follower.follow() != nil || f.pending.extent != extentNamed || f.pending.damage != nil || f.pending.isOwed
	named := pending{pages: maps.Clone(f.pending.pages)}
	return named.has, isAll, isAll || len(named.pages) > 0
}

// awaitLog creates the next log of a large database, as SQLite would. So the File has it open, however briefly it exists.
func (fo *follower) awaitLog() {
	f := fo.file
	if f.stat.Size < largeMin || f.logs.log.File != nil {
		return
	}
	if h, err := dbformat.ReadHeader(f.db); err == nil && h.WAL && !f.replaced() && createBeside(f.path+dbpath.LogSuffix, f.db) == nil {
		_ = fo.follow() // without the log, all pages are compared
	}
}

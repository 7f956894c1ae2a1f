package dbfile

import (
	"maps"

	"golang.org/x/sys/unix"
)

// look says how far the files were followed. Both parts are from before the log was read.
type look struct {
	moment uint64
	file   Stamp
}

// follow adds to the pending pages what may have changed since the last look. The package's comment says why that is all.
func (f *File) follow() error {
	before, file, events := f.looked, f.stampNow(), f.activity.read()
	now := look{events.now, file}
	if now == before && f.wal.isCurrent && !f.wal.isWriting {
		return nil
	}
	position := f.wal.frames.Position
	found, err := f.wal.read(&f.pending)
	if err != nil {
		return err
	}
	if !found.continues { // a log shows its restart before the event does, but after the events of the checkpoint
		file, events = f.stampNow(), f.activity.read()
	}
	isWritten := file != before.file || events.write > before.moment
	isCounted := found.isCounted && events.index <= before.moment
	wasRead := found.hadCommits || found.hasCommits && events.logRemoval <= before.moment // the log that a checkpoint has copied
	switch {
	case events.foreign > before.moment:
		f.pending.widen(extentForeign)
	case !isWritten:
	case file.Size <= SmallMax:
		f.pending.widen(extentAny)
	case found.continues, isCounted:
	case wasRead && events.write > before.moment && events.gap <= before.moment:
	default:
		f.pending.widen(extentAny)
	}
	if found.hasLost || !found.continues && !isCounted && !isWritten && f.lacks(position, before) {
		f.pending.damage = errLostCommits
	}
	if f.looked = now; f.pending.isEmpty() && f.current == nil {
		f.setMark(f.markNow())
	}
	return nil
}

// lacks reports whether the commit at a position that the log no longer has was not copied to the file either, which is as it was at a
// look.
func (f *File) lacks(position Position, before look) bool {
	number := (*frameHeader)(&position.Last).page()
	if position.Frames == 0 || f.wal.newest[number] != 0 {
		return false
	}
	page := make([]byte, f.PageSize())
	_, err := f.db.ReadAt(page, int64(number-1)*int64(len(page)))
	return (err != nil || hashPage(number, page) != position.LastPage) && f.stampNow() == before.file && f.activity.read().write <= before.moment
}

// stampNow returns the stamp of the database's own file.
func (f *File) stampNow() Stamp {
	var s unix.Stat_t
	_ = unix.Fstat(int(f.db.Fd()), &s) // the descriptor is valid
	return stampOf(&s)
}

// markNow returns the mark of the last look, without a sum, and its moment.
func (f *File) markNow() (Mark, uint64) {
	mark := Mark{Stamp: f.looked.file, Position: f.wal.frames.Position}
	if log := f.wal.log.stamp; log.Size > 0 {
		mark.LogSize, mark.LogWritten = log.Size, log.Written
	}
	return mark, f.looked.moment
}

// setMark says that the accepted state is that of a look.
func (f *File) setMark(mark Mark, moment uint64) {
	f.accepted.Stamp, f.accepted.Position, f.accepted.moment = mark.Stamp, mark.Position, moment
	f.activity.update(func() { f.activity.marked = moment })
}

// resume follows the files from their present state on, which is the File's own work. It has others locked out.
func (f *File) resume() error {
	f.wal.frames, f.wal.newest, f.wal.header = frames{}, nil, indexHeader{}
	f.looked = look{f.activity.read().now, f.stampNow()}
	f.replaced() // for Info
	if _, err := f.wal.read(&pending{}); err != nil {
		return err
	}
	f.activity.update(func() { f.activity.hasFrames, f.activity.isOpen = f.wal.frames.Frames > 0, false })
	if f.pending.isEmpty() {
		f.setMark(f.markNow())
	}
	return nil
}

// Pending looks at the files, and says which pages the next call of Changes will compare: those for which isNamed is true, or all.
// isAny is false if it will find nothing. After an error, it will return that error.
func (f *File) Pending() (isNamed func(page uint32) bool, isAll, isAny bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endReading()
	isAll = f.follow() != nil || f.pending.extent != extentNamed || f.pending.damage != nil
	named := pending{pages: maps.Clone(f.pending.pages)}
	return named.has, isAll, isAll || len(named.pages) > 0
}

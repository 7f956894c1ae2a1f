package keydir

import (
	"os"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// A file that is open for writing may be mapped, and change without an event. So each pass reads all of it, with two exceptions. O_APPEND
// is none: a program can overwrite a file through such a descriptor, and no event or stamp tells that from an append.
//
// It rests: its pages were written to the disk before it was last read, and its stamp is the same since. The kernel then has to be
// told of the next write to a mapping, and changes the stamp.
//
// It lags: it was begun during a request that has no response yet, it has only grown since, and the cut changes no other file. The cut then
// reads its end alone. A failover can leave such a file without an overwrite of its beginning, but no client has seen that: the cut for a
// write's response reads all of it, and so does that for any response unless the file's time of access proves that it was never read.
// upload.go says when it may lag beside other writes.
const (
	restAfter = filestat.RestAfter
	// Smaller files are read as a whole.
	restSizeMin = filestat.RestSizeMin
	lagSizeMin  = 1 << 20
	// restEarlySizeMin is the size from which a second pass over a file costs more than the wait for the next tick of the clock.
	restEarlySizeMin = 4 << 20
	// slowSize is the size above which the log names a file that is overwritten while it stays open.
	slowSize = 64 << 20
)

// writer says that a file is open for writing.
type writer struct {
	since        time.Time // when a cut began to wait for its close
	isLasting    bool      // the program keeps it open, so no cut waits for its close
	hasTruncated bool      // the stored version, see rewrite.go
	isExamined   bool      // for the header of a database
	isShared     bool      // something other than an upload may have overwritten it since it was last read as a whole
	hasBody      bool      // of an upload, and no mapping
	habit        habit
	begunAt      time.Time // when a cut saw that it had begun the file afresh; zero: it has not
	accessed     int64     // the file's time of access then; 0: its file system keeps none
}

// habit is what cuts have seen a writer do.
type habit uint8

const (
	unseen habit = iota // none has replicated its file
	appends
	overwrites
)

// rests reports whether the cut has the content of a file that has a stamp.
func (c *cut) rests(name string, now filestat.Stamp, m mark) bool {
	at := c.baseline.notes[name].restsAt
	if v := c.findings.next[name]; v != nil {
		at = v.restsAt
	}
	return at == now && m&markChanged == 0 && c.how.Program != nil
}

// followResting has passes look at a file that rests for as long as it is open.
func (c *cut) followResting(name string, file *os.File) error {
	isOpen, err := filestat.HasWriter(file)
	if !isOpen {
		delete(c.baseline.writers, name)
	} else if c.baseline.writers[name] == nil {
		c.baseline.writers[name] = &writer{}
	}
	return err
}

// prepareRest sets the stamp at which a file rests once it is read, unless the file was just written and closed.
func (c *cut) prepareRest(file *os.File, v *version, m mark) {
	w := c.baseline.writers[v.Path]
	mayReturn := w != nil || c.how.IsFirst || m&markChanged == 0
	if c.how.Program == nil || !mayReturn || v.Size < restSizeMin || !c.host.stampsMappings() {
		return
	}
	isRecent := time.Since(time.Unix(0, v.stamp.Changed)) <= restAfter
	if isRecent {
		isWorthTheWait := w != nil && w.isLasting && v.Size >= restEarlySizeMin
		if !isWorthTheWait || !filestat.OutwaitStamp(file, v.stamp) {
			return
		}
		// A write to a mapping may have set the stamp, and reach its page only after the sync. No event would follow.
		v.restsBriefly = c.how.Program.MayWriteMapped(v.stamp.Inode, v.Path)
	}
	if filestat.SyncData(file) == nil {
		v.restsAt = v.stamp
	}
}

func (c *cut) mayLag(file *os.File, v *version, base dirstore.Entry, m mark) bool {
	w := c.baseline.writers[v.Path]
	if w != nil && m&(markShared|markRead) != 0 {
		w.isShared = true
	}
	isUnconfirmed := w != nil && !c.how.WritingSince.IsZero() && w.begunAt.After(c.how.WritingSince)
	isUnread := w != nil && w.accessed != 0 && w.accessed == v.accessed
	isUnseen := isUnconfirmed && (!c.how.IsAwaited || isUnread)
	if !isUnseen || w.habit != appends || m&(markClosed|markLost) != 0 || base.Size < lagSizeMin || !c.findings.continues(v, base) {
		return false
	}
	v.isUpload = c.isUpload(file, v, w)
	return v.isUpload || !c.how.IsForWrite
}

// catchUp has the next pass read the files that lag as a whole, if the cut has other changes and they are no uploads. It reports whether
// there are such files.
func (c *cut) catchUp() (isNeeded bool) {
	hasOthers := false
	for _, v := range c.findings.next {
		onlyGrows := v.lags && !v.isOverwritten
		if c.findings.differs(v) && !onlyGrows {
			hasOthers = true
		}
	}
	for name, v := range c.findings.next {
		if v.lags && (!v.isUpload || v.isOverwritten) && hasOthers {
			c.events.addMark(name, markPolled)
			c.how.WritingSince = time.Time{}
			isNeeded = true
		}
	}
	return isNeeded
}

// isHalfWritten reports whether the cut has to wait for a file that it has just compared: the file lacks some of its former bytes, and
// is still open. If it has no writer now, every write so far has its event.
func (c *cut) isHalfWritten(changes *plainChanges, base dirstore.Entry, m mark) (bool, error) {
	v := changes.version
	isOpen, err := filestat.HasWriter(changes.File)
	if err != nil || !isOpen {
		delete(c.baseline.writers, v.Path)
		return false, err
	}
	w := c.baseline.writers[v.Path]
	isOpenedAgain := m&markClosed != 0 && v.Size < base.Size // otherwise a second descriptor may have been closed
	if w == nil || m&markNamed != 0 || isOpenedAgain {
		w = &writer{hasTruncated: v.isOverwritten && v.Size < base.Size && !c.how.IsFirst}
		c.baseline.writers[v.Path] = w
		isAllNew := changes.skipped == 0 && len(changes.numbers) == len(v.hashes)
		if isAllNew || v.Size < base.Size/2 {
			w.begunAt = time.Now()
			if filestat.StampsReads(changes.File) {
				w.accessed = v.accessed
			}
		}
	}
	if v.isOverwritten && w.since.IsZero() {
		w.since = time.Now()
	}
	breaksHabit := v.isOverwritten && w.habit == appends
	if c.how.IsFirst || breaksHabit {
		w.habit = overwrites
	}
	isOverdue := v.isOverwritten && time.Since(w.since) > patience && !c.postpones(v, w)
	w.isLasting = w.isLasting || c.how.IsFirst || c.how.Program == nil || isOverdue
	if v.isOverwritten && !w.isLasting {
		c.wait(v.Path, m&^markNamed) // otherwise the next pass takes it for a new writer, and waits afresh
		return true, nil
	}
	if int64(len(v.hashes))*dirstore.PageSize > slowSize && w.habit != unseen && w.isLasting && !v.lags && v.stamp != c.findings.stampAt(v.Path) {
		c.logCost(v)
	}
	return false, nil
}

func (c *cut) logCost(v *version) {
	if !c.baseline.notes[v.Path].isSlow {
		c.baseline.notes.change(v.Path, func(n *fileNote) { n.isSlow = true })
		c.host.Local.Config.Logger.Info("a large file stays open for writing, so it is read as a whole after each change, while responses wait",
			"key", string(c.tree.key), "path", c.tree.path+"/"+v.Path, "size", v.Size,
			"remedy", "keep the data in SQLite or in smaller files; with --per-key, name a file that only grows in --append-only")
	}
}

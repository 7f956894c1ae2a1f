package keydir

import (
	"os"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/rewrite"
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
	rewrite.Writer
	isExamined bool // for the header of a database
	isShared   bool // something other than an upload may have overwritten it since it was last read as a whole
	hasBody    bool // of an upload, and no mapping
	habit      habit
	begunAt    time.Time // when a cut saw that it had begun the file afresh; zero: it has not
	accessed   int64     // the file's time of access then; 0: its file system keeps none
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
		isWorthTheWait := w != nil && w.IsLasting && v.Size >= restEarlySizeMin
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

// judgeWriter returns what becomes of a file that the cut has just compared. If it has no writer now, every write so far has its event.
func (c *cut) judgeWriter(changes *plainChanges, base dirstore.Entry, m mark) (rewrite.Action, error) {
	v := changes.version
	isOpen, err := filestat.HasWriter(changes.File)
	if err != nil {
		delete(c.baseline.writers, v.Path)
		return rewrite.Take, err
	}
	w := c.baseline.writers[v.Path]
	if isOpen {
		w = c.followWriter(changes, base, m)
	} else if w == nil {
		w = new(writer)
	}
	c.noteRewrite(v, base, m)
	action := w.Decide(c.rewriteFacts(changes, base, isOpen), c.occasion())
	isSlow := int64(len(v.hashes))*dirstore.PageSize > slowSize && w.habit != unseen && w.IsLasting && !v.lags
	if !isOpen && !w.IsHalf() {
		delete(c.baseline.writers, v.Path)
		return action, nil
	}
	c.baseline.writers[v.Path] = w
	if isSlow && v.stamp != c.findings.stampAt(v.Path) {
		c.logCost(v)
	}
	return action, nil
}

// followWriter returns the writer of a file that is open.
func (c *cut) followWriter(changes *plainChanges, base dirstore.Entry, m mark) *writer {
	v := changes.version
	w := c.baseline.writers[v.Path]
	isOther := w == nil || m&markNamed != 0
	isOpenedAgain := m&markClosed != 0 && v.Size < base.Size // otherwise a second descriptor may have been closed
	if isOther {
		w = new(writer)
	} else if isOpenedAgain {
		w = &writer{Writer: w.Reopened()}
	}
	isAfresh := changes.areAll() || v.Size < base.Size/2
	if (isOther || isOpenedAgain) && isAfresh {
		w.begunAt = time.Now()
		if filestat.StampsReads(changes.File) {
			w.accessed = v.accessed
		}
	}
	breaksHabit := v.isOverwritten && w.habit == appends
	if c.how.IsFirst || breaksHabit {
		w.habit = overwrites
	}
	return w
}

func (c *cut) logCost(v *version) {
	if !c.baseline.notes[v.Path].isSlow {
		c.baseline.notes.change(v.Path, func(n *fileNote) { n.isSlow = true })
		c.host.Local.Config.Logger.Info("a large file stays open for writing, so it is read as a whole after each change, while responses wait",
			"key", string(c.tree.key), "path", c.tree.path+"/"+v.Path, "size", v.Size,
			"remedy", "keep the data in SQLite or in smaller files; with --per-key, name a file that only grows in --append-only")
	}
}

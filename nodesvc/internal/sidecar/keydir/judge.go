package keydir

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/verdict"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// This file finds the facts about a file that a cut has read, and does what package verdict decides.

// obey returns a Refusal if the store wins. what describes the change for the operator.
func (c *cut) obey(v *version, facts verdict.Facts, what error) error {
	facts.IsShared = c.host.isShared()
	switch verdict.Decide(facts) {
	case verdict.StoreWins:
		return c.refuseDamaged(v.path, what)
	case verdict.KeepCopy:
		v.doubt = what.Error()
	}
	return nil
}

// refuseDamaged returns the Refusal of a file with a difference that no write explains. The next placement sets the file aside.
func (c *cut) refuseDamaged(name string, reason error) error {
	c.distrust(name)
	c.swapUnanswered(name) // so that no undo discards it
	c.damage = &Refusal{name, reason, "check the disk and what else uses the directory; change a database only with SQLite"}
	return c.damage
}

// distrust gives a file a stamp that fits none.
func (d *Directory) distrust(name string) {
	known := d.stamps.files[name]
	d.stamps.set(name, stamped{stamp: stamp{inode: known.inode, size: sizeUnread, changed: known.changed}})
	d.stamps.flush()
}

// keepDoubted keeps what the replicas have of the files that the cut changes although that may be damage, and tells the operator.
func (c *cut) keepDoubted() error {
	doubts := make(map[entry]string)
	for _, v := range c.next {
		base := c.index.entries[v.basePath].entry
		isKept := c.notes[base.path].keptTag == base.tag
		if v.doubt != "" && base.kind.hasContent() && v.tag != base.tag && !isKept {
			doubts[base] = v.doubt
		}
	}
	if len(doubts) == 0 {
		return nil
	}
	files, err := c.host.config.Store.Directory(c.slot, c.key)
	if err != nil {
		return err
	}
	defer files.Close()
	c.host.keep(c.path, files, doubts)
	for e := range doubts {
		c.notes.change(e.path, func(n *fileNote) { n.keptTag = e.tag })
	}
	return nil
}

// judgeSuspects judges a sound database that differs in pages which no log has named.
func (s *survey) judgeSuspects(v *version, base entry, changes *dbfile.Changes) error {
	if !changes.IsSuspect() || base.kind != kindDatabase || base.size == 0 {
		return nil
	}
	cause := max(s.traceOf(v.path).Write, s.traceOf(v.path+"-wal").Write)
	isReplaced := s.taken[v.path]&markNamed != 0 || s.stamps.files[v.path].inode != s.stampAt(v.path).inode
	isCopiedOver := changes.IsForeign() && !s.host.isShared()
	if cause == verdict.InRequest && (isReplaced || isCopiedOver) {
		return nil // a write explains every page
	}
	stored, done := s.storedPages(base)
	defer done()
	if stored == nil {
		return fmt.Errorf("cannot read the pages of %s", base.path)
	}
	facts := verdict.Facts{Content: verdict.Database, Cause: cause}
	doubt, err := changes.Judge(stored, cause != verdict.WhileIdle)
	switch {
	case errors.Is(err, dbfile.ErrDamaged):
		facts.Write = verdict.Unwritten
		return s.obey(v, facts, err)
	case err != nil:
		return err
	case doubt == dbfile.DoubtOlder:
		facts.IsOdd = cause != verdict.InRequest || v.modified < base.modified // otherwise it may be from a template
	case doubt != "":
		facts.Write = verdict.Missed
	}
	return s.obey(v, facts, errors.New(doubt))
}

// judgeUnsound judges a file that cannot be read as a database. Unless the store wins, it is a plain file from now on.
func (s *survey) judgeUnsound(db *database, found sighting, damage error) error {
	facts := verdict.Facts{Cause: s.traceOf(db.name).Write}
	if errors.Is(damage, dbfile.ErrDamaged) && s.index.entries[db.name].kind == kindDatabase {
		facts.Content = verdict.Unsound
	}
	if s.stamps.files[db.name].inode != stampOf(found.info).inode || s.isUnlinked(db.name) {
		facts.Change = verdict.Replaced
	}
	what := errors.New(strings.ReplaceAll(damage.Error(), db.pathInDir(), db.name))
	if err := s.obey(&version{entry: entry{path: db.name}}, facts, what); err != nil {
		return err
	}
	s.notes.change(db.name, func(n *fileNote) { n.isOpaque = true })
	return nil
}

// judgePlain judges a file that was read as a plain one.
func (s *survey) judgePlain(changes *plainChanges, base entry, m mark) error {
	v := changes.version
	if base.path != v.path || !v.isOverwritten {
		return nil // the file has all bytes that the store has at its path, or the store has none
	}
	m |= s.taken[v.path]
	known := s.stamps.files[v.path]
	isInPlace := known.inode == v.stamp.inode && m&markNamed == 0
	facts := verdict.Facts{Cause: s.traceOf(v.path).Write}
	if !isInPlace {
		facts.Change = verdict.Replaced
	} else if v.size < base.size {
		facts.Change = verdict.Shortened
	}
	var what string
	switch {
	case isInPlace && base.kind == kindDatabase && !s.notes[v.path].isOpaque:
		what = "it is no database any more"
		facts.Content = verdict.Emptied
		if v.size > 0 && v.stamp.written == known.written {
			facts.Content = verdict.Unsound
		}
		facts.Use = useIf(s.inUse[v.path])
	case isInPlace && s.isUnwritten(changes, known.stamp, m):
		what = "its bytes have changed, and nothing has written it"
		facts.Write = verdict.Unwritten
	case isInPlace && s.isBrokenDatabase(changes, base):
		what = "it is a database without a journal, and no longer sound"
		facts.Content = verdict.UnsoundPlain
		facts.Use = useIf(m&markMapped != 0)
	default:
		what = s.oddityOf(changes, base, isInPlace)
		facts.IsOdd = what != ""
	}
	return s.obey(v, facts, errors.New(what))
}

func useIf(isOpen bool) verdict.Use {
	if isOpen {
		return verdict.Open
	}
	return verdict.Closed
}

// isUnwritten reports whether no stamp, event or descriptor explains a difference in a file.
func (s *survey) isUnwritten(changes *plainChanges, known stamp, m mark) bool {
	v := changes.version
	if v.size != known.size || v.stamp.written != known.written {
		return false
	}
	isOpen, _ := hasWriter(changes.file)
	mayLackEvents := isOpen || m&(markMapped|markLost) != 0
	if mayLackEvents || s.notes[v.path].isAppended || s.isMarked(v.path, markChanged|markClosed) {
		return false
	}
	trace := s.traceOf(v.path)
	age := time.Since(time.Unix(0, known.changed)) // a write in the tick of the clock that the stamp has leaves it as it is
	switch {
	case m&markChanged != 0:
		return trace.Write == verdict.WhileIdle && time.Duration(v.stamp.changed-known.changed) > restAfter
	case m&markClosed != 0 && trace.Close == verdict.WhileIdle:
		return age > restAfter
	case m&markClosed != 0: // it may have been mapped
		return age > patience && s.host.stampsMappings()
	}
	info, err := changes.file.Stat()
	return err == nil && stampOf(info) == known
}

// isBrokenDatabase reports whether a file that has shrunk, or has got a page of zeros, is a database that is not sound. SQLite writes
// such a plain file if it is told to keep no journal.
func (s *survey) isBrokenDatabase(changes *plainChanges, base entry) bool {
	v := changes.version
	isZeroed := slices.ContainsFunc(changes.numbers, func(number uint32) bool {
		return v.hashes[int(number)-1-changes.skipped] == s.host.zerosHash
	})
	if v.size >= base.size && !isZeroed {
		return false
	}
	header := make([]byte, dbfile.HeaderSize)
	if readAt(changes.file, header, 0) != nil {
		return false
	}
	if _, err := dbfile.PageSizeOf(header); err != nil || isLocked(changes.file) {
		return false
	}
	database, err := audit.OpenDatabase(func(suffix string) (*os.File, error) { return s.root.Open(v.path + suffix) }, false)
	if err != nil {
		return false
	}
	defer database.Close()
	isUnsound := errors.Is(dbfile.CheckStructure(database), dbfile.ErrDamaged)
	return isUnsound && !isLocked(changes.file) && !s.isMarked(v.path, markChanged)
}

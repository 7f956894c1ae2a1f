package keydir

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
)

// A cut finds the facts about a file that it has read or missed, and does what package verdict decides.

// obey returns a localdirs.Refusal if the store wins. what describes the change for the operator.
func (c *cut) obey(v *version, facts verdict.Facts, what error) error {
	facts.IsShared = c.host.Local.IsShared()
	switch verdict.Decide(facts) {
	case verdict.StoreWins:
		return c.refuseDamaged(v.Path, what)
	case verdict.KeepCopy:
		v.doubt = what.Error()
	}
	return nil
}

// refuseDamaged returns the localdirs.Refusal of a file with a difference that no write explains. The next placement sets the file aside.
func (c *cut) refuseDamaged(name string, reason error) error {
	c.baseline.stamps.Distrust(name)
	c.events.swapUnanswered(name) // so that no undo discards it
	c.damage = &localdirs.Refusal{Path: name, Reason: reason, Remedy: "check the disk and what else uses the directory; change a database only with SQLite"}
	return c.damage
}

// keepDoubted keeps what the replicas have of the files that the cut changes although that may be damage, and tells the operator.
func (c *cut) keepDoubted() error {
	doubts := make(map[dirstore.Entry]string)
	for _, v := range c.findings.next {
		base := c.baseline.index.Entries[v.basePath].Entry
		isKept := c.baseline.notes[base.Path].keptTag == base.Tag
		if v.doubt != "" && base.Kind.HasContent() && v.Tag != base.Tag && !isKept {
			doubts[base] = v.doubt
		}
	}
	if len(doubts) == 0 {
		return nil
	}
	files, err := c.host.Local.Config.Store.Directory(c.tree.slot, c.tree.key)
	if err != nil {
		return err
	}
	defer files.Close()
	c.host.Local.Keep(c.tree.path, files, doubts)
	for e := range doubts {
		c.baseline.notes.change(e.Path, func(n *fileNote) { n.keptTag = e.Tag })
	}
	return nil
}

// judgeSuspects judges a sound database that differs in pages which no log has named.
func (c *cut) judgeSuspects(v *version, base dirstore.Entry, changes *dbfile.Changes) error {
	if !changes.IsSuspect() || base.Kind != dirstore.KindDatabase || base.Size == 0 {
		return nil
	}
	cause := max(c.how.traceOf(v.Path).Write, c.how.traceOf(v.Path+"-wal").Write)
	isReplaced := c.findings.taken[v.Path]&markNamed != 0 || c.baseline.stamps.Files[v.Path].Inode != c.findings.stampAt(v.Path).Inode
	isCopiedOver := changes.IsForeign() && !c.host.Local.IsShared()
	if cause == verdict.InRequest && (isReplaced || isCopiedOver) {
		return nil // a write explains every page
	}
	stored, done := c.host.Local.StoredPages(c.tree.slot, c.tree.key, base)
	defer done()
	if stored == nil {
		return fmt.Errorf("cannot read the pages of %s", base.Path)
	}
	facts := verdict.Facts{Content: verdict.Database, Cause: cause}
	doubt, err := changes.Judge(stored, cause != verdict.WhileIdle)
	switch {
	case errors.Is(err, dbformat.ErrDamaged):
		facts.Write = verdict.Unwritten
		return c.obey(v, facts, err)
	case err != nil:
		return err
	case doubt == dbfile.DoubtOlder:
		facts.IsOdd = cause != verdict.InRequest || v.Modified < base.Modified // otherwise it may be from a template
	case doubt != "":
		facts.Write = verdict.Missed
	}
	return c.obey(v, facts, errors.New(doubt))
}

// judgeUnsound judges a file that cannot be read as a database. Unless the store wins, it is a plain file from now on.
func (c *cut) judgeUnsound(db *database, found sighting, damage error) error {
	facts := verdict.Facts{Cause: c.how.traceOf(db.name).Write}
	if errors.Is(damage, dbformat.ErrDamaged) && c.baseline.index.Entries[db.name].Kind == dirstore.KindDatabase {
		facts.Content = verdict.Unsound
	}
	if c.baseline.stamps.Files[db.name].Inode != filestat.StampOf(found.info).Inode || c.findings.isUnlinked(db.name) {
		facts.Change = verdict.Replaced
	}
	what := errors.New(strings.ReplaceAll(damage.Error(), db.pathInDir(), db.name))
	if err := c.obey(&version{Path: db.name}, facts, what); err != nil {
		return err
	}
	c.baseline.notes.change(db.name, func(n *fileNote) { n.isOpaque = true })
	return nil
}

// judgePlain judges a file that was read as a plain one.
func (c *cut) judgePlain(changes *plainChanges, base dirstore.Entry, m mark) error {
	v := changes.version
	if base.Path != v.Path || !v.isOverwritten {
		return nil // the file has all bytes that the store has at its path, or the store has none
	}
	m |= c.findings.taken[v.Path]
	known := c.baseline.stamps.Files[v.Path]
	isInPlace := known.Inode == v.stamp.Inode && m&markNamed == 0
	facts := verdict.Facts{Cause: c.how.traceOf(v.Path).Write}
	if !isInPlace {
		facts.Change = verdict.Replaced
	} else if v.Size < base.Size {
		facts.Change = verdict.Shortened
	}
	var what string
	switch {
	case isInPlace && base.Kind == dirstore.KindDatabase && !c.baseline.notes[v.Path].isOpaque:
		what = "it is no database any more"
		facts.Content = verdict.Emptied
		if v.Size > 0 && v.stamp.Written == known.Written {
			facts.Content = verdict.Unsound
		}
		facts.Use = useIf(c.findings.inUse[v.Path])
	case isInPlace && c.isUnwritten(changes, known.Stamp, m):
		what = "its bytes have changed, and nothing has written it"
		facts.Write = verdict.Unwritten
	case isInPlace && !c.host.isCopy(v.Path) && c.isBrokenDatabase(changes, base):
		what = "it is a database without a journal, and no longer sound"
		facts.Content = verdict.UnsoundPlain
		facts.Use = useIf(m&markMapped != 0)
	default:
		what = c.oddityOf(changes, base, isInPlace)
		facts.IsOdd = what != ""
	}
	return c.obey(v, facts, errors.New(what))
}

func useIf(isOpen bool) verdict.Use {
	if isOpen {
		return verdict.Open
	}
	return verdict.Closed
}

// isUnwritten reports whether no stamp, event or descriptor explains a difference in a file.
func (c *cut) isUnwritten(changes *plainChanges, known filestat.Stamp, m mark) bool {
	v := changes.version
	if v.Size != known.Size || v.stamp.Written != known.Written {
		return false
	}
	isOpen, _ := filestat.HasWriter(changes.File)
	mayLackEvents := isOpen || m&(markMapped|markLost) != 0
	if mayLackEvents || c.baseline.notes[v.Path].isAppended || c.events.isMarked(v.Path, markChanged|markClosed) {
		return false
	}
	trace := c.how.traceOf(v.Path)
	age := time.Since(time.Unix(0, known.Changed)) // a write in the tick of the clock that the stamp has leaves it as it is
	switch {
	case m&markChanged != 0:
		return trace.Write == verdict.WhileIdle && time.Duration(v.stamp.Changed-known.Changed) > restAfter
	case m&markClosed != 0 && trace.Close == verdict.WhileIdle:
		return age > restAfter
	case m&markClosed != 0: // it may have been mapped
		return age > patience && c.host.stampsMappings()
	}
	info, err := changes.File.Stat()
	return err == nil && filestat.StampOf(info) == known
}

// isBrokenDatabase reports whether a file that has shrunk, or has got a page of zeros, is a database that is not sound. SQLite writes
// such a plain file if it is told to keep no journal.
func (c *cut) isBrokenDatabase(changes *plainChanges, base dirstore.Entry) bool {
	v := changes.version
	isZeroed := slices.ContainsFunc(changes.numbers, func(number uint32) bool {
		return v.hashes[int(number)-1-changes.skipped] == c.host.zerosHash
	})
	if v.Size >= base.Size && !isZeroed {
		return false
	}
	header := make([]byte, dbformat.HeaderSize)
	if filestat.ReadAt(changes.File, header, 0) != nil {
		return false
	}
	if _, err := dbformat.PageSizeOf(header); err != nil || filestat.IsLocked(changes.File) {
		return false
	}
	database, err := audit.OpenDatabase(func(suffix string) (*os.File, error) { return c.tree.root.Open(v.Path + suffix) }, nil)
	if err != nil {
		return false
	}
	defer database.Close()
	isUnsound := errors.Is(btree.Check(database), dbformat.ErrDamaged)
	return isUnsound && !filestat.IsLocked(changes.File) && !c.events.isMarked(v.Path, markChanged)
}

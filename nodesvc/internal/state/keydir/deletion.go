package keydir

import (
	"errors"
	"io/fs"
	"path"
	"time"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// checkPlace returns a localdirs.Refusal if the directory or its guard is gone. A cut calls it after its last read, so none of its deletions
// is that of a removal which has taken the guard first.
func (d *Directory) checkPlace() error {
	var refusal *localdirs.Refusal
	switch {
	case !d.IsInPlace():
		refusal = &localdirs.Refusal{Path: ".", Reason: ErrReplaced, Remedy: "change only what is in it"}
	case !d.IsGuarded():
		refusal = &localdirs.Refusal{Path: ".", Reason: localdirs.ErrUnguarded, Remedy: "keep cleanup jobs out of the node's data directory"}
	default:
		return nil
	}
	if !d.host.Local.IsShared() {
		d.host.Local.ReportVanished(d.path, ".", refusal.Reason.Error())
	}
	return refusal
}

// IsGuarded reports whether the directory still has its guard, or never had one.
func (d *Directory) IsGuarded() bool {
	if d.guard == "" {
		return true
	}
	_, err := safedir.Trusted.Lstat(d.guard)
	return !errors.Is(err, fs.ErrNotExist)
}

// isUnlinked reports whether the file that the store has at a path was deleted, and is to be retained. No other file may get its pages
// then, although a new one often gets its inode.
func (c *cut) isUnlinked(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return (c.taken[name]|c.marks[name])&markUnlinked != 0
}

// deletionFacts returns the facts about a stored path that has gone.
func (c *cut) deletionFacts(old dirstore.Entry, isOpen bool) verdict.Facts {
	facts := verdict.Facts{Change: verdict.Deleted, IsShared: c.host.Local.IsShared(), Cause: c.traceOf(old.Path).Removal}
	if c.hasLeftUnrequested(old.Path) {
		facts.Cause = verdict.WhileIdle
	}
	if old.Kind == dirstore.KindDatabase {
		facts.Content = verdict.Database
	}
	facts.Use = useIf(isOpen)
	return facts
}

// hasLeftUnrequested reports whether a path, or a directory above it, has left while the program was ready and no request was waiting.
func (c *cut) hasLeftUnrequested(name string) bool {
	marks := c.taken["."]
	for ; name != "."; name = path.Dir(name) {
		marks |= c.taken[name]
	}
	return marks&markUnrequested != 0 && !c.IsFirst
}

// awaitsClose reports whether a pass has to look again at a database that has gone. A program may delete one just before it closes it.
// But a close proves nothing once a request has entered: that may have failed on the missing file.
func (s *survey) awaitsClose(name string) bool {
	db := s.databaseAt(name)
	if db == nil || db.file == nil || s.host.Local.IsShared() || s.inodes[db.inode] > 0 { // or it was renamed
		return false
	}
	if s.hasRequests() || time.Since(s.began) > patience {
		return false
	}
	s.inUse[name] = db.file.IsOpenElsewhere()
	return verdict.Decide(s.deletionFacts(s.index.Entries[name].Entry, s.inUse[name])) == verdict.StoreWins
}

// hasReusedInode reports whether a file was created after the last cut had seen its inode at another path. The plain file there was
// deleted then, perhaps under a third name, for which no event names the stored path.
func (s *survey) hasReusedInode(name, former string) bool {
	known := s.stamps.Files[former]
	if name == former || known.Changed == 0 || s.host.Local.IsShared() || filestat.StampOf(s.seen[name].info) == known.Stamp {
		return false
	}
	return filestat.BornAt(s.root, name) > known.Changed
}

// isDeleted reports whether the cut deletes a stored path. It does not if the file was renamed or overwritten.
func (c *cut) isDeleted(old dirstore.Entry) bool {
	now := c.kindAt(old.Path)
	if !old.Kind.HasContent() {
		return old.Kind != dirstore.KindNone && now != old.Kind && c.isUnlinked(old.Path)
	}
	_, isClaimed := c.claims[old.ID]
	base, suffix := dirstore.SplitBeside(old.Path)
	isMerged := suffix != "" && c.kindAt(base) == dirstore.KindDatabase
	isOverwritten := now.HasContent() && !c.isUnlinked(old.Path)
	return !isClaimed && !isMerged && !isOverwritten
}

// judgeDeletion reports whether a deleted path is retained. The error is a localdirs.Refusal.
func (c *cut) judgeDeletion(old dirstore.Entry) (isRetained bool, err error) {
	isMadeAgain := c.kindAt(old.Path).HasContent()
	wasOpen := c.inUse[old.Path] || c.taken[old.Path]&markLeftOpen != 0
	facts := c.deletionFacts(old, wasOpen && !isMadeAgain)
	if c.writers[old.Path+"-wal"] != nil && !isMadeAgain {
		facts.Use = verdict.Logging
	}
	action := verdict.Decide(facts)
	if action == verdict.StoreWins {
		const reason = "it was deleted while the program had it open"
		c.host.Local.ReportVanished(c.path, old.Path, reason)
		return false, c.refuseDamaged(old.Path, errors.New(reason))
	}
	return action == verdict.Retain, nil
}

// dropPages deals with the pages that no path has after the cut. Those of deleted files are retained, and the others go.
func (c *cut) dropPages(change *dirstore.Draft) (err error) {
	var retained []dirstore.Entry
	for name, v := range c.next {
		if !c.differs(v) {
			continue
		}
		old := c.index.Entries[name].Entry
		isRetained := false
		if c.isDeleted(old) {
			if isRetained, err = c.judgeDeletion(old); err != nil {
				return err
			}
		}
		if isRetained {
			retained = append(retained, old)
			delete(c.hashes, old.ID)
		} else if err := c.deleteUnclaimed(old.ID); err != nil {
			return err
		}
	}
	for id := c.index.LastID + 1; id <= c.lastID; id++ { // files that came and went during the cut may have staged pages
		if err := c.deleteUnclaimed(id); err != nil {
			return err
		}
	}
	return c.retain(change, retained)
}

func (c *cut) deleteUnclaimed(id keystate.FileID) error {
	if _, isClaimed := c.claims[id]; isClaimed || id == keystate.Index {
		return nil
	}
	delete(c.hashes, id)
	_, err := c.commit.Set(id, nil)
	return err
}

func (c *cut) retain(change *dirstore.Draft, deleted []dirstore.Entry) error {
	if len(deleted) == 0 {
		return nil
	}
	stored, err := dirstore.OpenWith(c.host.Local.Config.Store, c.slot, c.key, c.index)
	if err != nil {
		return err
	}
	defer stored.Close()
	c.deletedAt = time.Now()
	return stored.Retain(change, deleted, c.deletedAt)
}

// Expire is dirstore.Stored.Expire for a key that is awake. If its error leaves the outcome open, Check finds it out.
func (d *Directory) Expire(expiry dirstore.Expiry, replicate dirstore.Replicate) (hasMore bool, err error) {
	if err := d.Check(); err != nil {
		return false, err
	}
	stored, err := dirstore.OpenWith(d.host.Local.Config.Store, d.slot, d.key, d.index)
	if err != nil {
		return false, err
	}
	defer stored.Close()
	d.setVersion(versionPending)
	defer func() { d.setVersion(d.index.Version) }()
	return stored.Expire(expiry, replicate)
}

// IsInPlace reports whether the directory is still at its path.
func (d *Directory) IsInPlace() bool {
	now, err := safedir.Trusted.Lstat(d.path)
	return err == nil && safedir.SameFile(now, d.rootInfo)
}

package keydir

import (
	"errors"
	"path"
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// isUnlinked reports whether the file that the store has at a path was deleted, and is to be retained. No other file may get its pages
// then, although a new one often gets its inode.
func (f *findings) isUnlinked(name string) bool {
	return (f.taken[name]|f.events.marksAt(name))&markUnlinked != 0
}

// deletionFacts returns the facts about a stored path that has gone.
func (c *cut) deletionFacts(old dirstore.Entry, isOpen bool) verdict.Facts {
	facts := verdict.Facts{Change: verdict.Deleted, IsShared: c.host.Local.IsShared(), Cause: c.how.traceOf(old.Path).Removal}
	if c.findings.hasLeftUnrequested(old.Path) {
		facts.Cause = verdict.WhileIdle
	}
	if old.Kind == dirstore.KindDatabase {
		facts.Content = verdict.Database
	}
	facts.Use = useIf(isOpen)
	return facts
}

// hasLeftUnrequested reports whether a path, or a directory above it, has left while the program was ready and no request was waiting.
func (f *findings) hasLeftUnrequested(name string) bool {
	marks := f.taken["."]
	for ; name != "."; name = path.Dir(name) {
		marks |= f.taken[name]
	}
	return marks&markUnrequested != 0 && !f.how.IsFirst
}

// isDeleted reports whether the cut deletes a stored path. It does not if the file was renamed or overwritten.
func (f *findings) isDeleted(old dirstore.Entry) bool {
	now := f.kindAt(old.Path)
	if !old.Kind.HasContent() {
		return old.Kind != dirstore.KindNone && now != old.Kind && f.isUnlinked(old.Path)
	}
	_, isClaimed := f.claims[old.ID]
	base, suffix := dirstore.SplitBeside(old.Path)
	isMerged := suffix != "" && f.kindAt(base) == dirstore.KindDatabase
	isOverwritten := now.HasContent() && !f.isUnlinked(old.Path)
	return !isClaimed && !isMerged && !isOverwritten
}

// judgeDeletion reports whether a deleted path is retained. The error is a localdirs.Refusal.
func (c *cut) judgeDeletion(old dirstore.Entry) (isRetained bool, err error) {
	isMadeAgain := c.findings.kindAt(old.Path).HasContent()
	wasOpen := c.findings.inUse[old.Path] || c.findings.taken[old.Path]&markLeftOpen != 0
	facts := c.deletionFacts(old, wasOpen && !isMadeAgain)
	if c.baseline.writers[old.Path+"-wal"] != nil && !isMadeAgain {
		facts.Use = verdict.Logging
	}
	action := verdict.Decide(facts)
	if action == verdict.StoreWins {
		const reason = "it was deleted while the program had it open"
		c.host.Local.ReportVanished(c.tree.path, old.Path, reason)
		return false, c.refuseDamaged(old.Path, errors.New(reason))
	}
	return action == verdict.Retain, nil
}

// dropPages deals with the pages that no path has after the cut. Those of deleted files and of wholes are retained, and the others go.
func (c *cut) dropPages(change *dirstore.Draft) (err error) {
	var retained []dirstore.Entry
	for name, v := range c.findings.next {
		if !c.findings.differs(v) {
			continue
		}
		old := c.baseline.index.Entries[name].Entry
		_, isClaimed := c.findings.claims[old.ID]
		isRetained := !isClaimed && slices.Contains(c.findings.wholes, old.ID)
		if !isRetained && c.findings.isDeleted(old) {
			if isRetained, err = c.judgeDeletion(old); err != nil {
				return err
			}
		}
		if isRetained {
			retained = append(retained, old)
			delete(c.baseline.hashes, old.ID)
		} else if err := c.deleteUnclaimed(old.ID); err != nil {
			return err
		}
	}
	for id := c.baseline.index.LastID + 1; id <= c.findings.lastID; id++ { // files that came and went during the cut may have staged pages
		if err := c.deleteUnclaimed(id); err != nil {
			return err
		}
	}
	return c.retain(change, retained)
}

func (c *cut) deleteUnclaimed(id keystate.FileID) error {
	if _, isClaimed := c.findings.claims[id]; isClaimed || id == keystate.Index {
		return nil
	}
	delete(c.baseline.hashes, id)
	_, err := c.findings.commit.Set(id, nil)
	return err
}

func (c *cut) retain(change *dirstore.Draft, deleted []dirstore.Entry) error {
	if len(deleted) == 0 {
		return nil
	}
	stored, err := dirstore.OpenWith(c.host.Local.Config.Store, c.tree.slot, c.tree.key, c.baseline.index)
	if err != nil {
		return err
	}
	defer stored.Close()
	c.baseline.deletedAt = time.Now()
	return stored.Retain(change, deleted, c.baseline.deletedAt)
}

// Expire is dirstore.Stored.Expire for a key that is awake. If its error leaves the outcome open, Check finds it out.
func (d *Directory) Expire(expiry dirstore.Expiry, replicate dirstore.Replicate) (hasMore bool, err error) {
	if err := d.baseline.check(); err != nil {
		return false, err
	}
	stored, err := dirstore.OpenWith(d.host.Local.Config.Store, d.tree.slot, d.tree.key, d.baseline.index)
	if err != nil {
		return false, err
	}
	defer stored.Close()
	d.events.setVersion(versionPending)
	defer func() { d.events.setVersion(d.baseline.index.Version) }()
	return stored.Expire(expiry, replicate)
}

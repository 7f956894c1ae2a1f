package keydir

import (
	"errors"
	"io/fs"
	"path"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// tree is an open directory on the disk, with the watches of all directories in it.
type tree struct {
	host   *Host
	events *events

	slot     api.Slot
	key      []byte
	path     string
	root     *safedir.Dir
	rootInfo fs.FileInfo
	guard    string // its path; empty: there is none
	watches  map[string]*dirwatch.Watch
	// recall returns what the last listing of all files has said of one, or nil. It is nil unless that was made while no program ran.
	recall func(name string) fs.FileInfo
}

// checkPlace returns a localdirs.Refusal if the directory or its guard is gone. A cut calls it after its last read, so none of its deletions
// is that of a removal which has taken the guard first.
func (t *tree) checkPlace() error {
	var refusal *localdirs.Refusal
	switch {
	case !t.isInPlace():
		refusal = &localdirs.Refusal{Path: ".", Reason: ErrReplaced, Remedy: "change only what is in it"}
	case !t.isGuarded():
		refusal = &localdirs.Refusal{Path: ".", Reason: localdirs.ErrUnguarded, Remedy: "keep cleanup jobs out of the node's data directory"}
	default:
		return nil
	}
	if !t.host.Local.IsShared() {
		t.host.Local.ReportVanished(t.path, ".", refusal.Reason.Error())
	}
	return refusal
}

func (t *tree) isGuarded() bool {
	if t.guard == "" {
		return true
	}
	_, err := safedir.Trusted.Lstat(t.guard)
	return !errors.Is(err, fs.ErrNotExist)
}

// isUnlinked reports whether the file that the store has at a path was deleted, and is to be retained. No other file may get its pages
// then, although a new one often gets its inode.
func (f *findings) isUnlinked(name string) bool {
	return (f.taken[name]|f.events.marksAt(name))&markUnlinked != 0
}

// deletionFacts returns the facts about a stored path that has gone.
func (j *judge) deletionFacts(old dirstore.Entry, isOpen bool) verdict.Facts {
	facts := verdict.Facts{Change: verdict.Deleted, IsShared: j.host.Local.IsShared(), Cause: j.how.traceOf(old.Path).Removal}
	if j.findings.hasLeftUnrequested(old.Path) {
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

// awaitsClose reports whether a pass has to look again at a database that has gone. A program may delete one just before it closes it.
// But a close proves nothing once a request has entered: that may have failed on the missing file.
func (r *databaseReader) awaitsClose(name string) bool {
	db := r.databases.at(name)
	if db == nil || db.file == nil || r.host.Local.IsShared() || r.survey.inodes[db.inode] > 0 { // or it was renamed
		return false
	}
	if r.events.hasRequests() || time.Since(r.budget.began) > patience {
		return false
	}
	r.findings.inUse[name] = db.file.IsOpenElsewhere()
	return verdict.Decide(r.judge.deletionFacts(r.baseline.index.Entries[name].Entry, r.findings.inUse[name])) == verdict.StoreWins
}

// hasReusedInode reports whether a file was created after the last cut had seen its inode at another path. The plain file there was
// deleted then, perhaps under a third name, for which no event names the stored path.
func (s *survey) hasReusedInode(name, former string) bool {
	known := s.baseline.stamps.Files[former]
	if name == former || known.Changed == 0 || s.host.Local.IsShared() || filestat.StampOf(s.seen[name].info) == known.Stamp {
		return false
	}
	return filestat.BornAt(s.tree.root, name) > known.Changed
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
func (j *judge) judgeDeletion(old dirstore.Entry) (isRetained bool, err error) {
	isMadeAgain := j.findings.kindAt(old.Path).HasContent()
	wasOpen := j.findings.inUse[old.Path] || j.findings.taken[old.Path]&markLeftOpen != 0
	facts := j.deletionFacts(old, wasOpen && !isMadeAgain)
	if j.baseline.writers[old.Path+"-wal"] != nil && !isMadeAgain {
		facts.Use = verdict.Logging
	}
	action := verdict.Decide(facts)
	if action == verdict.StoreWins {
		const reason = "it was deleted while the program had it open"
		j.host.Local.ReportVanished(j.tree.path, old.Path, reason)
		return false, j.refuseDamaged(old.Path, errors.New(reason))
	}
	return action == verdict.Retain, nil
}

// dropPages deals with the pages that no path has after the cut. Those of deleted files are retained, and the others go.
func (c *committer) dropPages(change *dirstore.Draft) (err error) {
	var retained []dirstore.Entry
	for name, v := range c.findings.next {
		if !c.findings.differs(v) {
			continue
		}
		old := c.baseline.index.Entries[name].Entry
		isRetained := false
		if c.findings.isDeleted(old) {
			if isRetained, err = c.judge.judgeDeletion(old); err != nil {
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

func (c *committer) deleteUnclaimed(id keystate.FileID) error {
	if _, isClaimed := c.findings.claims[id]; isClaimed || id == keystate.Index {
		return nil
	}
	delete(c.baseline.hashes, id)
	_, err := c.findings.commit.Set(id, nil)
	return err
}

func (c *committer) retain(change *dirstore.Draft, deleted []dirstore.Entry) error {
	if len(deleted) == 0 {
		return nil
	}
	stored, err := dirstore.OpenWith(c.local.Config.Store, c.tree.slot, c.tree.key, c.baseline.index)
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
	d.baseline.version.Store(versionPending)
	defer func() { d.baseline.version.Store(d.baseline.index.Version) }()
	return stored.Expire(expiry, replicate)
}

func (t *tree) isInPlace() bool {
	now, err := safedir.Trusted.Lstat(t.path)
	return err == nil && safedir.SameFile(now, t.rootInfo)
}

package keydir

import (
	"path"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// A cut turns its findings into records, replicates them, and makes the findings the new baseline.

// stage sends records that have no effect without the last one.
func (c *cut) stage(record []byte) error {
	c.staged = append(c.staged, record)
	c.stagedSize += len(record)
	if c.stagedSize < stagedMax {
		return c.budget.failed
	}
	return c.sendStaged()
}

func (c *cut) sendStaged() error {
	if len(c.staged) > 0 && c.budget.checkWanted() == nil {
		c.budget.failed = c.how.Replicate(c.staged)
		c.staged = nil
		c.stagedSize = 0
	}
	return c.budget.failed
}

// replicate replicates what the cut has found, if it differs from the store.
func (c *cut) replicate() (isChanged bool, err error) {
	growth := c.findings.growthOf(nil)
	if growth < 0 && c.how.Shrinks != nil {
		c.how.Shrinks()
	}
	c.budget.spend(growth)
	draft, err := c.draft()
	if err == nil {
		err = c.keepDoubted()
	}
	if err != nil {
		return false, err
	}
	if removed := c.removedFiles(); len(removed) > 0 && c.how.Loses != nil {
		c.how.Loses(removed)
	}
	isNew := c.baseline.index.Version == 0 && !c.host.Local.IsShared()
	isChanged = !draft.IsEmpty() || isNew || c.how.Origin != (dirstore.Origin{}) || c.how.Value != nil
	if isChanged {
		if err := c.send(draft); err != nil {
			return false, err
		}
		c.baseline.stamps.Set(".", filestat.Stamped{Stamp: c.baseline.stamps.Files["."].Stamp, Tag: c.baseline.index.Tag})
	}
	c.accept(isChanged)
	return isChanged, nil
}

// accept notes that the store has what the cut has found, and has the directory audited if it was written.
func (c *cut) accept(isWritten bool) {
	for name, m := range c.findings.taken {
		if name != "." && m&markChanged != 0 {
			isWritten = true
		}
	}
	c.noteJobs()
	defer c.noteGrowing()
	for name, v := range c.findings.next {
		if v.accept != nil {
			v.accept()
		}
		if !v.Kind.HasContent() {
			delete(c.baseline.notes, name)
		}
		if v.Kind == dirstore.KindNone {
			delete(c.baseline.stamps.Files, name)
		} else {
			isRestamped := c.baseline.stamps.Set(name, filestat.Stamped{Stamp: v.stamp, Tag: v.Tag, Standing: v.standing})
			if isRestamped && v.Kind.HasContent() {
				isWritten = true
			}
		}
	}
	c.baseline.stamps.Flush()
	if isWritten {
		c.baseline.noteWrite()
	}
	c.closeSomeDatabases()
	if c.how.Program != nil && !c.how.IsAwaited {
		c.events.awaitJournals()
	}
}

// draft returns the change of the index.
func (c *cut) draft() (*dirstore.Draft, error) {
	c.noteParents()
	change := c.baseline.index.NewDraft(c.findings.form(), c.findings.lastID, c.how.Origin)
	change.HasAttributes = c.findings.keepsAttributes()
	for _, v := range c.findings.next {
		if c.findings.differs(v) {
			change.Set(v.Entry)
		}
	}
	if err := c.dropPages(change); err != nil {
		return nil, err
	}
	if change.HasTooMany() {
		return nil, errTooMany()
	}
	return change, change.Check()
}

func (c *cut) send(draft *dirstore.Draft) error {
	for _, v := range c.findings.next {
		if v.isOverwritten && c.how.Program != nil {
			if !c.how.Program.WasTerminated() && c.how.Program.IsEnding() {
				return ErrEnded
			}
			break
		}
	}
	if c.how.Value != nil {
		c.findings.commit.SetValue(c.how.Value)
	}
	if c.how.Tally != nil {
		draft.Tally = c.how.Tally()
	}
	record, err := draft.Finish(c.findings.commit)
	if err == nil {
		err = c.baseline.check()
	}
	if err != nil {
		return err
	}
	c.events.setVersion(versionPending)
	defer func() { c.events.setVersion(c.baseline.index.Version) }()
	if err := c.how.Replicate(append(c.staged, record)); err != nil {
		return err
	}
	version, _ := c.host.Local.Config.Store.DirectoryVersion(c.tree.slot, c.tree.key) // after an error, Check fails
	draft.Accept(version)
	return nil
}

// noteParents adds the times of the directories whose entries the cut changes. These times have no events.
func (c *cut) noteParents() {
	parents := make(map[string]bool)
	for name, v := range c.findings.next {
		if v.stamp.Inode != c.baseline.stamps.Files[name].Inode || v.Kind != c.baseline.index.Entries[name].Kind {
			parents[path.Dir(name)] = true
		}
	}
	for name := range parents {
		if e := c.findings.entryAt(name); e.Kind == dirstore.KindDirectory {
			if info, err := c.tree.root.Lstat(name); err == nil {
				e.Modified = info.ModTime().UnixNano()
				c.findings.next[name] = &version{Entry: e}
			}
		}
	}
}

// closeSomeDatabases closes those that the cut has not changed, while too many are open.
func (c *cut) closeSomeDatabases() {
	open := c.events.openedDatabases()
	count := len(open)
	for _, db := range open {
		isChanged := c.findings.next[db.name] != nil && c.findings.next[db.name].database.changes != nil
		mayClose := !isChanged || len(open) > 2*openDatabasesMax
		if count > openDatabasesMax && mayClose && !db.isWriting() {
			c.closeDatabase(db)
			count--
		}
	}
}

package keydir

import (
	"path"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// stage sends records that have no effect without the last one.
func (c *cut) stage(record []byte) error {
	c.staged = append(c.staged, record)
	c.size += len(record)
	if c.size < stagedMax {
		return c.failed
	}
	return c.sendStaged()
}

func (c *cut) sendStaged() error {
	if len(c.staged) > 0 && c.checkWanted() == nil {
		c.failed = c.Replicate(c.staged)
		c.staged = nil
		c.size = 0
	}
	return c.failed
}

// replicate replicates what the cut has found, if it differs from the store.
func (c *cut) replicate() (isChanged bool, err error) {
	growth := c.growthOf(nil)
	if growth < 0 && c.Shrinks != nil {
		c.Shrinks()
	}
	c.grown += max(0, Growth{Bytes: growth, Files: c.added}.weight())
	if c.growth > 0 {
		c.grown = 0
	}
	draft, err := c.draft()
	if err == nil {
		err = c.keepDoubted()
	}
	if err != nil {
		return false, err
	}
	if removed := c.removedFiles(); len(removed) > 0 && c.Loses != nil {
		c.Loses(removed)
	}
	isNew := c.index.Version == 0 && !c.host.Local.IsShared()
	isChanged = !draft.IsEmpty() || isNew || c.Origin != (dirstore.Origin{}) || c.Value != nil
	if isChanged {
		if err := c.send(draft); err != nil {
			return false, err
		}
		c.stamps.Set(".", filestat.Stamped{Stamp: c.stamps.Files["."].Stamp, Tag: c.index.Tag})
	}
	c.accept(isChanged)
	return isChanged, nil
}

// accept notes that the store has what the cut has found, and has the directory audited if it was written.
func (c *cut) accept(isWritten bool) {
	for name, m := range c.taken {
		if name != "." && m&markChanged != 0 {
			isWritten = true
		}
	}
	c.noteJobs()
	defer c.noteGrowing()
	for name, v := range c.next {
		if v.accept != nil {
			v.accept()
		}
		if !v.Kind.HasContent() {
			delete(c.notes, name)
		}
		if v.Kind == dirstore.KindNone {
			delete(c.stamps.Files, name)
		} else {
			isRestamped := c.stamps.Set(name, filestat.Stamped{Stamp: v.stamp, Tag: v.Tag, Standing: v.standing})
			if isRestamped && v.Kind.HasContent() {
				isWritten = true
			}
		}
	}
	c.stamps.Flush()
	if isWritten {
		c.NoteWrite()
	}
	c.closeSomeDatabases()
	if c.Program != nil && !c.IsAwaited {
		c.awaitJournals()
	}
}

// draft returns the change of the index.
func (c *cut) draft() (*dirstore.Draft, error) {
	c.noteParents()
	change := c.index.NewDraft(c.form(), c.lastID, c.Origin)
	change.HasAttributes = c.keepsAttributes()
	for _, v := range c.next {
		if c.differs(v) {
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

// differs reports whether the index has something else at the path of a version.
func (c *cut) differs(v *version) bool {
	old, existed := c.index.Entries[v.Path]
	if !existed {
		return v.Kind != dirstore.KindNone
	}
	return v.Entry != old.Entry
}

// form returns that of the index after the cut. Only an import takes a directory out of the sandbox.
func (c *cut) form() byte {
	if c.keepsLinksAsText() {
		return dirstore.FormImage
	}
	staysSandboxed := c.IsSandboxed() && c.Origin == (dirstore.Origin{})
	if c.host.Local.Config.Alias != "" || staysSandboxed {
		return dirstore.FormSandboxed
	}
	return dirstore.FormPlain
}

// keepsLinksAsText reports whether the index has dirstore.FormImage after the cut. Only an import ends that.
func (c *cut) keepsLinksAsText() bool {
	staysText := c.index.Form == dirstore.FormImage && c.Origin == (dirstore.Origin{})
	return c.LinksAreText || staysText
}

func (c *cut) send(draft *dirstore.Draft) error {
	for _, v := range c.next {
		if v.isOverwritten && c.Program != nil {
			if !c.Program.WasTerminated() && c.Program.IsEnding() {
				return ErrEnded
			}
			break
		}
	}
	if c.Value != nil {
		c.commit.SetValue(c.Value)
	}
	if c.Tally != nil {
		draft.Tally = c.Tally()
	}
	record, err := draft.Finish(c.commit)
	if err == nil {
		err = c.Check()
	}
	if err != nil {
		return err
	}
	c.setVersion(versionPending)
	defer func() { c.setVersion(c.index.Version) }()
	if err := c.Replicate(append(c.staged, record)); err != nil {
		return err
	}
	version, _ := c.host.Local.Config.Store.DirectoryVersion(c.slot, c.key) // after an error, Check fails
	draft.Accept(version)
	return nil
}

// noteParents adds the times of the directories whose entries the cut changes. These times have no events.
func (c *cut) noteParents() {
	parents := make(map[string]bool)
	for name, v := range c.next {
		if v.stamp.Inode != c.stamps.Files[name].Inode || v.Kind != c.index.Entries[name].Kind {
			parents[path.Dir(name)] = true
		}
	}
	for name := range parents {
		if e := c.entryAt(name); e.Kind == dirstore.KindDirectory {
			if info, err := c.root.Lstat(name); err == nil {
				e.Modified = info.ModTime().UnixNano()
				c.next[name] = &version{Entry: e}
			}
		}
	}
}

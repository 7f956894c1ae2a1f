package keydir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

const patience = filestat.Patience

// readPath adds to the cut what is at a path.
func (c *cut) readPath(name string, found sighting) error {
	base, suffix := dirstore.SplitBeside(name)
	isBeside := suffix != "" && c.databases.at(base) != nil && found.info != nil && found.info.Mode().IsRegular()
	v := &version{Path: name}
	switch {
	case name == ".":
		return nil
	case found.info != nil && slices.Contains(c.how.Unfinished, name):
		return nil
	case found.info == nil && c.sqlite.awaitsClose(name):
		c.progress.wait(name, found.mark)
		return nil
	case found.info == nil || isBeside || found.info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) != 0:
	case len(name) > dirstore.PathMax:
		return &localdirs.Refusal{Path: name, Reason: fmt.Errorf("its path has more than %d bytes", dirstore.PathMax), Remedy: remedyExclude}
	case found.info.Mode().IsRegular():
		return c.readFile(name, found)
	case found.info.IsDir() && found.info.Mode()&0o500 != 0o500:
		return &localdirs.Refusal{Path: name, Reason: errors.New("it is a directory that its owner cannot read or enter"), Remedy: remedyExclude}
	case found.info.IsDir():
		v.Kind = dirstore.KindDirectory
		v.Mode = dirtar.KeptMode(found.info.Mode())
		v.Modified = found.info.ModTime().UnixNano()
		var err error
		if v.Attributes, err = c.findings.attributesAt(name, found, c.findings.entryAt(name)); err != nil {
			return err
		}
	case found.info.Mode()&fs.ModeSymlink != 0:
		var err error
		if v.Target, err = c.readLink(name); err != nil {
			return err
		}
		v.Kind = dirstore.KindLink
	default:
		return &localdirs.Refusal{Path: name, Reason: errors.New("it is a device"), Remedy: remedyExclude}
	}
	if v.Kind != dirstore.KindDirectory {
		c.tree.unwatch(name)
	}
	c.sqlite.lose(name)
	if c.baseline.writers[name] != nil { // its file may turn up at another path
		c.findings.taken[name] |= markMapped
	}
	delete(c.baseline.writers, name)
	c.baseline.notes.change(name, func(n *fileNote) {
		n.restsAt = filestat.Stamp{}
		n.isOpaque = false
	})
	c.findings.release(name)
	c.findings.set(v, c.findings.entryAt(name), found.mark)
	return nil
}

// set replaces what the cut has at a path. The pass counts as one that has found a change also if the path has only had events of one:
// it may have changed and changed back.
func (f *findings) set(v *version, before dirstore.Entry, m mark) {
	exists := v.Kind != dirstore.KindNone || before.Kind != dirstore.KindNone
	differs := exists && v.Entry != before
	f.progress.isChanged = f.progress.isChanged || m&markChanged != 0 || differs
	f.next[v.Path] = v
	f.taken[v.Path] |= markPolled
}

// readLink returns the target of a symbolic link as it is stored.
func (c *cut) readLink(name string) (string, error) {
	target, err := c.tree.root.Readlink(name)
	if err != nil {
		return "", err
	}
	if len(target) > dirstore.PathMax {
		return "", &localdirs.Refusal{Path: name, Reason: fmt.Errorf("its target has more than %d bytes", dirstore.PathMax), Remedy: remedyExclude}
	}
	stored := c.host.Local.StoredTarget(c.tree.path, target)
	isUnchanged := stored == c.baseline.index.Entries[name].Target
	if c.findings.keepsLinksAsText() && !isUnchanged {
		return target, nil
	}
	return stored, nil
}

// checkLinks returns a localdirs.Refusal if the cut has a symbolic link lead to outside. One link can change where all others lead.
func (c *cut) checkLinks() error {
	hasChanged := false
	for name, v := range c.findings.next {
		hasChanged = hasChanged || v.Target != c.baseline.index.Entries[name].Target
	}
	if !hasChanged || c.findings.keepsLinksAsText() {
		return nil
	}
	before := func(name string) dirstore.Entry { return c.baseline.index.Entries[name].Entry }
	now := c.findings.entryAt
	for name := range c.findings.eachPath {
		if err := c.budget.checkWanted(); err != nil {
			return err
		}
		target := now(name).Target
		if target != "" && dirstore.LeadsOutside(c.tree.path, name, now) && !dirstore.LeadsOutside(c.tree.path, name, before) {
			target = strings.Replace(target, dirstore.RootMark, cmp.Or(c.host.Local.Config.Alias, c.tree.path), 1)
			return &localdirs.Refusal{Path: name, Reason: fmt.Errorf("it is a symbolic link to %s, outside of the key's directory", target), Remedy: remedyExclude}
		}
	}
	return nil
}

func (c *cut) readFile(name string, found sighting) error {
	if isOutside, err := c.hasLinkOutside(name, found); isOutside || err != nil {
		return err
	}
	isDatabase, err := c.sqlite.isDatabase(name, found)
	if err == nil && isDatabase {
		isDatabase, err = c.sqlite.read(name, found)
	}
	if err != nil || isDatabase {
		return err
	}
	c.sqlite.lose(name)
	return c.plain.read(name, found)
}

// hasLinkOutside reports whether a file has a name by which writes have no events. The program gets a moment to remove that name.
func (c *cut) hasLinkOutside(name string, found sighting) (bool, error) {
	now := filestat.StampOf(found.info)
	switch {
	case c.how.Program == nil || filestat.NamesOf(found.info) <= c.survey.inodes[now.Inode]:
		return false, nil
	case time.Since(time.Unix(0, now.Changed)).Abs() > patience:
		return true, &localdirs.Refusal{Path: name, Reason: errors.New("it has a hard link outside of the key's directory"), Remedy: "copy files instead of linking them"}
	}
	c.progress.wait(name, found.mark)
	return true, nil
}

// wait has the next pass read a path again, after a pause.
func (p *progress) wait(name string, m mark) {
	p.events.addMark(name, m&^markClosed|markPolled)
	p.isWaiting = true
}

// release frees the id that a path has in the cut.
func (f *findings) release(name string) {
	if v := f.next[name]; v != nil && v.ID != keystate.Index && f.claims[v.ID] == name {
		delete(f.claims, v.ID)
		f.commit.Unset(v.ID)
	}
}

// claim returns a new version of a file, with an id, and the stored entry that has this id, if there is one.
func (s *survey) claim(name string, info fs.FileInfo) (v *version, base dirstore.Entry) {
	inode := filestat.StampOf(info).Inode
	v = &version{Path: name, Mode: info.Mode().Perm(), Modified: info.ModTime().UnixNano()}
	earlier := s.findings.next[name]
	isClaimed := earlier != nil && earlier.stamp.Inode == inode && s.findings.claims[earlier.ID] == name
	if isClaimed && !s.findings.isUnlinked(earlier.basePath) {
		v.ID = earlier.ID
		base = s.baseline.index.Entries[earlier.basePath].Entry
	} else {
		s.findings.release(name)
		base = s.baseOf(name, inode)
		if base.Kind == dirstore.KindNone {
			s.findings.lastID++
			v.ID = s.findings.lastID
		} else {
			v.ID = base.ID
		}
	}
	v.Tag = base.Tag
	v.basePath = base.Path
	v.Links = s.links[inode]
	s.findings.claims[v.ID] = name
	s.findings.taken[name] |= markPolled
	s.findings.next[name] = &version{Path: name, ID: v.ID, basePath: base.Path, stamp: filestat.Stamp{Inode: inode}} // until it is read
	return v, base
}

// baseOf returns the stored entry whose pages a file gets, or none. A file keeps its pages when it is renamed, and otherwise gets those
// of the file that it replaces, unless that one was renamed or deleted.
func (s *survey) baseOf(name string, inode uint64) dirstore.Entry {
	own := s.baseline.stamps.Files[name].Inode
	candidates := []string{name}
	switch {
	case own == inode:
	case s.inodes[own] > 0:
		candidates = []string{s.former[inode]}
	default:
		candidates = []string{s.former[inode], name}
	}
	for _, candidate := range candidates {
		stored := s.baseline.index.Entries[candidate].Entry
		if _, isClaimed := s.findings.claims[stored.ID]; isClaimed || !stored.Kind.HasContent() {
			continue
		}
		if !s.findings.isUnlinked(candidate) && !s.hasReusedInode(name, candidate) {
			return stored
		}
	}
	return dirstore.Entry{}
}

// setContent has the commit change the pages of a version, and gives it a new tag if they differ from those of base.
func (f *findings) setContent(v *version, base dirstore.Entry, changes keystate.Changes) error {
	differs, err := f.commit.Set(v.ID, changes)
	if differs || v.Size != base.Size || v.Kind != base.Kind {
		v.Tag = rand.Uint64()
	}
	return err
}

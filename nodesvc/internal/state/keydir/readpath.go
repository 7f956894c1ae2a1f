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
func (s *survey) readPath(name string, found sighting) error {
	base, suffix := dirstore.SplitBeside(name)
	isBeside := suffix != "" && s.databaseAt(base) != nil && found.info != nil && found.info.Mode().IsRegular()
	v := &version{Path: name}
	switch {
	case name == ".":
		return nil
	case found.info != nil && slices.Contains(s.Unfinished, name):
		return nil
	case found.info == nil && s.awaitsClose(name):
		s.wait(name, found.mark)
		return nil
	case found.info == nil || isBeside || found.info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) != 0:
	case len(name) > dirstore.PathMax:
		return &localdirs.Refusal{Path: name, Reason: fmt.Errorf("its path has more than %d bytes", dirstore.PathMax), Remedy: remedyExclude}
	case found.info.Mode().IsRegular():
		return s.readFile(name, found)
	case found.info.IsDir() && found.info.Mode()&0o500 != 0o500:
		return &localdirs.Refusal{Path: name, Reason: errors.New("it is a directory that its owner cannot read or enter"), Remedy: remedyExclude}
	case found.info.IsDir():
		v.Kind = dirstore.KindDirectory
		v.Mode = dirtar.KeptMode(found.info.Mode())
		v.Modified = found.info.ModTime().UnixNano()
		var err error
		if v.Attributes, err = s.attributesAt(name, found, s.entryAt(name)); err != nil {
			return err
		}
	case found.info.Mode()&fs.ModeSymlink != 0:
		var err error
		if v.Target, err = s.readLink(name); err != nil {
			return err
		}
		v.Kind = dirstore.KindLink
	default:
		return &localdirs.Refusal{Path: name, Reason: errors.New("it is a device"), Remedy: remedyExclude}
	}
	if v.Kind != dirstore.KindDirectory {
		s.host.watches.Remove(s.watches[name])
		delete(s.watches, name)
	}
	s.loseDatabase(name)
	if s.writers[name] != nil { // its file may turn up at another path
		s.taken[name] |= markMapped
	}
	delete(s.writers, name)
	s.notes.change(name, func(n *fileNote) {
		n.restsAt = filestat.Stamp{}
		n.isOpaque = false
	})
	s.release(name)
	s.set(v, s.entryAt(name), found.mark)
	return nil
}

// set replaces what the cut has at a path. The pass counts as one that has found a change also if the path has only had events of one:
// it may have changed and changed back.
func (c *cut) set(v *version, before dirstore.Entry, m mark) {
	exists := v.Kind != dirstore.KindNone || before.Kind != dirstore.KindNone
	differs := exists && v.Entry != before
	c.isChanged = c.isChanged || m&markChanged != 0 || differs
	c.next[v.Path] = v
	c.taken[v.Path] |= markPolled
}

// readLink returns the target of a symbolic link as it is stored.
func (c *cut) readLink(name string) (string, error) {
	target, err := c.root.Readlink(name)
	if err != nil {
		return "", err
	}
	if len(target) > dirstore.PathMax {
		return "", &localdirs.Refusal{Path: name, Reason: fmt.Errorf("its target has more than %d bytes", dirstore.PathMax), Remedy: remedyExclude}
	}
	stored := c.host.Local.StoredTarget(c.path, target)
	isUnchanged := stored == c.index.Entries[name].Target
	if c.keepsLinksAsText() && !isUnchanged {
		return target, nil
	}
	return stored, nil
}

// checkLinks returns a localdirs.Refusal if the cut has a symbolic link lead to outside. One link can change where all others lead.
func (c *cut) checkLinks() error {
	hasChanged := false
	for name, v := range c.next {
		hasChanged = hasChanged || v.Target != c.index.Entries[name].Target
	}
	if !hasChanged || c.keepsLinksAsText() {
		return nil
	}
	before := func(name string) dirstore.Entry { return c.index.Entries[name].Entry }
	now := c.entryAt
	for name := range c.eachPath {
		if err := c.checkWanted(); err != nil {
			return err
		}
		target := now(name).Target
		if target != "" && dirstore.LeadsOutside(c.path, name, now) && !dirstore.LeadsOutside(c.path, name, before) {
			target = strings.Replace(target, dirstore.RootMark, cmp.Or(c.host.Local.Config.Alias, c.path), 1)
			return &localdirs.Refusal{Path: name, Reason: fmt.Errorf("it is a symbolic link to %s, outside of the key's directory", target), Remedy: remedyExclude}
		}
	}
	return nil
}

func (s *survey) readFile(name string, found sighting) error {
	if isOutside, err := s.hasLinkOutside(name, found); isOutside || err != nil {
		return err
	}
	isDatabase, err := s.isDatabase(name, found)
	if err == nil && isDatabase {
		isDatabase, err = s.readDatabase(name, found)
	}
	if err != nil || isDatabase {
		return err
	}
	s.loseDatabase(name)
	return s.readPlain(name, found)
}

// hasLinkOutside reports whether a file has a name by which writes have no events. The program gets a moment to remove that name.
func (s *survey) hasLinkOutside(name string, found sighting) (bool, error) {
	now := filestat.StampOf(found.info)
	switch {
	case s.Program == nil || filestat.NamesOf(found.info) <= s.inodes[now.Inode]:
		return false, nil
	case time.Since(time.Unix(0, now.Changed)).Abs() > patience:
		return true, &localdirs.Refusal{Path: name, Reason: errors.New("it has a hard link outside of the key's directory"), Remedy: "copy files instead of linking them"}
	}
	s.wait(name, found.mark)
	return true, nil
}

// wait has the next pass read a path again, after a pause.
func (c *cut) wait(name string, m mark) {
	c.addMark(name, m&^markClosed|markPolled)
	c.isWaiting = true
}

// release frees the id that a path has in the cut.
func (c *cut) release(name string) {
	if v := c.next[name]; v != nil && v.ID != keystate.Index && c.claims[v.ID] == name {
		delete(c.claims, v.ID)
		c.commit.Unset(v.ID)
	}
}

// claim returns a new version of a file, with an id, and the stored entry that has this id, if there is one.
func (s *survey) claim(name string, info fs.FileInfo) (v *version, base dirstore.Entry) {
	inode := filestat.StampOf(info).Inode
	v = &version{Path: name, Mode: info.Mode().Perm(), Modified: info.ModTime().UnixNano()}
	earlier := s.next[name]
	isClaimed := earlier != nil && earlier.stamp.Inode == inode && s.claims[earlier.ID] == name
	if isClaimed && !s.isUnlinked(earlier.basePath) {
		v.ID = earlier.ID
		base = s.index.Entries[earlier.basePath].Entry
	} else {
		s.release(name)
		base = s.baseOf(name, inode)
		if base.Kind == dirstore.KindNone {
			s.lastID++
			v.ID = s.lastID
		} else {
			v.ID = base.ID
		}
	}
	v.Tag = base.Tag
	v.basePath = base.Path
	v.Links = s.links[inode]
	s.claims[v.ID] = name
	s.taken[name] |= markPolled
	s.next[name] = &version{Path: name, ID: v.ID, basePath: base.Path, stamp: filestat.Stamp{Inode: inode}} // until it is read
	return v, base
}

// baseOf returns the stored entry whose pages a file gets, or none. A file keeps its pages when it is renamed, and otherwise gets those
// of the file that it replaces, unless that one was renamed or deleted.
func (s *survey) baseOf(name string, inode uint64) dirstore.Entry {
	own := s.stamps.Files[name].Inode
	candidates := []string{name}
	switch {
	case own == inode:
	case s.inodes[own] > 0:
		candidates = []string{s.former[inode]}
	default:
		candidates = []string{s.former[inode], name}
	}
	for _, candidate := range candidates {
		stored := s.index.Entries[candidate].Entry
		if _, isClaimed := s.claims[stored.ID]; isClaimed || !stored.Kind.HasContent() {
			continue
		}
		if !s.isUnlinked(candidate) && !s.hasReusedInode(name, candidate) {
			return stored
		}
	}
	return dirstore.Entry{}
}

// setContent has the commit change the pages of a version, and gives it a new tag if they differ from those of base.
func (c *cut) setContent(v *version, base dirstore.Entry, changes keystate.Changes) error {
	differs, err := c.commit.Set(v.ID, changes)
	if differs || v.Size != base.Size || v.Kind != base.Kind {
		v.Tag = rand.Uint64()
	}
	return err
}

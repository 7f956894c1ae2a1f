package keydir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/keystate"
)

// patience is how long a cut waits for a file that is half written.
const patience = time.Second

// readPath adds to the cut what is at a path.
func (s *survey) readPath(name string, found sighting) error {
	base, suffix := splitBeside(name)
	isBeside := suffix != "" && s.databaseAt(base) != nil && found.info != nil && found.info.Mode().IsRegular()
	v := &version{entry: entry{path: name}}
	switch {
	case name == ".":
		return nil
	case found.info == nil && s.awaitsClose(name):
		s.wait(name, found.mark)
		return nil
	case found.info == nil || isBeside || found.info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) != 0:
	case len(name) > PathMax:
		return &Refusal{name, fmt.Errorf("its path has more than %d bytes", PathMax), remedyExclude}
	case found.info.Mode().IsRegular():
		return s.readFile(name, found)
	case found.info.IsDir() && found.info.Mode()&0o500 != 0o500:
		return &Refusal{name, errors.New("it is a directory that its owner cannot read or enter"), remedyExclude}
	case found.info.IsDir():
		v.kind, v.mode, v.modified = kindDirectory, dirtar.KeptMode(found.info.Mode()), found.info.ModTime().UnixNano()
	case found.info.Mode()&fs.ModeSymlink != 0:
		var err error
		if v.target, err = s.readLink(name); err != nil {
			return err
		}
		v.kind = kindLink
	default:
		return &Refusal{name, errors.New("it is a device"), remedyExclude}
	}
	if v.kind != kindDirectory {
		s.host.watches.Remove(s.watches[name])
		delete(s.watches, name)
	}
	s.loseDatabase(name)
	if s.writers[name] != nil { // its file may turn up at another path
		s.taken[name] |= markMapped
	}
	delete(s.writers, name)
	s.notes.change(name, func(n *fileNote) {
		n.restsAt = stamp{}
		n.isOpaque = false
	})
	s.release(name)
	s.set(v, s.entryAt(name), found.mark)
	return nil
}

// set replaces what the cut has at a path. The pass counts as one that has found a change also if the path has only had events of one:
// it may have changed and changed back.
func (c *cut) set(v *version, before entry, m mark) {
	c.isChanged = c.isChanged || m&markChanged != 0 || v.entry != before && (v.kind != kindNone || before.kind != kindNone)
	c.next[v.path] = v
	c.taken[v.path] |= markPolled
}

// readLink returns the target of a symbolic link as it is stored.
func (c *cut) readLink(name string) (string, error) {
	target, err := c.root.Readlink(name)
	if err != nil {
		return "", err
	}
	if len(target) > PathMax {
		return "", &Refusal{name, fmt.Errorf("its target has more than %d bytes", PathMax), remedyExclude}
	}
	return c.host.storedTarget(c.path, target), nil
}

// checkLinks returns a Refusal if the cut has a symbolic link lead to outside. One link can change where all others lead.
func (c *cut) checkLinks() error {
	hasChanged := false
	for name, v := range c.next {
		hasChanged = hasChanged || v.target != c.index.entries[name].target
	}
	if !hasChanged {
		return nil
	}
	before, now := func(name string) entry { return c.index.entries[name].entry }, c.entryAt
	for name := range c.eachPath {
		if err := c.checkWanted(); err != nil {
			return err
		} else if target := now(name).target; target != "" && leadsOutside(c.path, name, now) && !leadsOutside(c.path, name, before) {
			target = strings.Replace(target, rootMark, cmp.Or(c.host.config.Alias, c.path), 1)
			return &Refusal{name, fmt.Errorf("it is a symbolic link to %s, outside of the key's directory", target), remedyExclude}
		}
	}
	return nil
}

// leadsOutside is safedir.LeadsOutside for entries.
func leadsOutside(dir, name string, entryAt func(string) entry) bool {
	return safedir.LeadsOutside(dir, name, func(name string) string { return strings.Replace(entryAt(name).target, rootMark, dir, 1) })
}

func isBelow(name, dir string) bool { return strings.HasPrefix(name+"/", dir+"/") }

// storedTarget returns the target of a link with rootMark in place of the path of its key's directory.
func (h *Host) storedTarget(dir, target string) string {
	for _, root := range [...]string{dir, h.config.Alias} {
		if root != "" && isBelow(target, root) {
			return rootMark + target[len(root):]
		}
	}
	return target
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
	now := stampOf(found.info)
	switch {
	case s.Program == nil || namesOf(found.info) <= s.inodes[now.inode]:
		return false, nil
	case time.Since(time.Unix(0, now.changed)).Abs() > patience:
		return true, &Refusal{name, errors.New("it has a hard link outside of the key's directory"), "copy files instead of linking them"}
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
	if v := c.next[name]; v != nil && v.id != keystate.Index && c.claims[v.id] == name {
		delete(c.claims, v.id)
		c.commit.Unset(v.id)
	}
}

// claim returns a new version of a file, with an id, and the stored entry that has this id, if there is one.
func (s *survey) claim(name string, info fs.FileInfo) (v *version, base entry) {
	inode := stampOf(info).inode
	v = &version{entry: entry{path: name, mode: info.Mode().Perm(), modified: info.ModTime().UnixNano()}}
	earlier := s.next[name]
	isClaimed := earlier != nil && earlier.stamp.inode == inode && s.claims[earlier.id] == name
	if isClaimed && !s.isUnlinked(earlier.basePath) {
		v.id, base = earlier.id, s.index.entries[earlier.basePath].entry
	} else {
		s.release(name)
		if base = s.baseOf(name, inode); base.kind == kindNone {
			s.lastID++
			v.id = s.lastID
		} else {
			v.id = base.id
		}
	}
	v.tag, v.basePath, v.links = base.tag, base.path, s.links[inode]
	s.claims[v.id] = name
	s.taken[name] |= markPolled
	s.next[name] = &version{entry: entry{path: name, id: v.id}, basePath: base.path, stamp: stamp{inode: inode}} // until it is read
	return v, base
}

// baseOf returns the stored entry whose pages a file gets, or none. A file keeps its pages when it is renamed, and otherwise gets those
// of the file that it replaces, unless that one was renamed or deleted.
func (s *survey) baseOf(name string, inode uint64) entry {
	own, candidates := s.stamps.files[name].inode, []string{name}
	switch {
	case own == inode:
	case s.inodes[own] > 0:
		candidates = []string{s.former[inode]}
	default:
		candidates = []string{s.former[inode], name}
	}
	for _, candidate := range candidates {
		stored := s.index.entries[candidate].entry
		if _, isClaimed := s.claims[stored.id]; stored.kind.hasContent() && !isClaimed && !s.isUnlinked(candidate) {
			return stored
		}
	}
	return entry{}
}

// setContent has the commit change the pages of a version, and gives it a new tag if they differ from those of base.
func (c *cut) setContent(v *version, base entry, changes keystate.Changes) error {
	differs, err := c.commit.Set(v.id, changes)
	if differs || v.size != base.size || v.kind != base.kind {
		v.tag = rand.Uint64()
	}
	return err
}

// noteParents adds the times of the directories whose entries the cut changes. These times have no events.
func (c *cut) noteParents() {
	parents := make(map[string]bool)
	for name, v := range c.next {
		if v.stamp.inode != c.stamps.files[name].inode || v.kind != c.index.entries[name].kind {
			parents[path.Dir(name)] = true
		}
	}
	for name := range parents {
		if e := c.entryAt(name); e.kind == kindDirectory {
			if info, err := c.root.Lstat(name); err == nil {
				e.modified = info.ModTime().UnixNano()
				c.next[name] = &version{entry: e}
			}
		}
	}
}

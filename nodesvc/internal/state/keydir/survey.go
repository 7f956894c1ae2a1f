package keydir

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"syscall"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// sighting is what a pass has found at a path, before it reads any content.
type sighting struct {
	info fs.FileInfo // nil: there is nothing
	mark mark
}

// survey is what the last call of seeAll has found at the marked paths and below them, without reading any content.
type survey struct {
	seen   map[string]sighting
	listed map[string]bool   // paths that were directories, and have been listed or are gone
	inodes map[uint64]int    // how many of the files that were seen have each inode
	former map[uint64]string // the paths that had inodes at the last cut, and have no longer
	links  map[uint64]uint64 // dirstore.Entry.Links, by inode
}

// seeAll begins a survey of the marked paths, and checks by how much the directory has grown.
func (c *cut) seeAll(marks map[string]mark) error {
	c.survey.seen = make(map[string]sighting)
	c.survey.listed = make(map[string]bool)
	c.survey.inodes = make(map[uint64]int)
	c.survey.former = make(map[uint64]string)
	c.survey.links = make(map[uint64]uint64)
	if c.how.Program != nil {
		c.tree.recall = nil
	}
	if marks["."]&markNamed != 0 { // all will be listed
		c.survey.seen = make(map[string]sighting, len(c.baseline.index.Entries)+1)
		c.survey.inodes = make(map[uint64]int, len(c.baseline.index.Entries))
		if seen := c.survey.seen; c.how.Program == nil && !c.host.Local.IsShared() {
			c.tree.recall = func(name string) fs.FileInfo { return seen[name].info }
		}
	}
	for _, name := range parentsFirst(marks) {
		if err := c.see(name, marks[name]); err != nil {
			return err
		}
	}
	if err := errors.Join(c.seeVanished(), c.seeLinks()); err != nil {
		return err
	}
	for name, found := range c.survey.seen {
		inode := c.baseline.stamps.Files[name].Inode
		hasLeft := found.info == nil || filestat.StampOf(found.info).Inode != inode
		if inode != 0 && hasLeft {
			c.survey.former[inode] = name
		}
		if hasLeft && marks["."]&markLost != 0 && !c.host.Local.IsShared() && c.how.Program != nil { // no event tells a deletion from a rename
			c.findings.taken[name] |= markUnlinked
		}
	}
	return c.checkGrowth()
}

// parentsFirst returns the marked paths, each directory before what is in it.
func parentsFirst(marks map[string]mark) []string {
	names := slices.Sorted(maps.Keys(marks))
	if i := slices.Index(names, "."); i > 0 { // "-" and others sort before it
		names = slices.Insert(slices.Delete(names, i, i+1), 0, ".")
	}
	return names
}

// retried returns the error of reading a path, unless the next pass is to try again.
func (c *cut) retried(name string, m mark, err error) error {
	var refusal *localdirs.Refusal
	switch {
	case c.budget.checkWanted() != nil || err == nil:
		return c.budget.failed
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR): // it has gone since it was seen
	case c.damage != nil:
		return c.damage
	case c.progress.attempts[name] < attemptsMax:
		c.progress.attempts[name]++
	case errors.As(err, &refusal):
		return err
	case errors.Is(err, syscall.EIO):
		return c.refuseDamaged(name, err)
	case errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE):
		return fmt.Errorf("%w: cannot read %s: %w", ErrRestless, name, err)
	default:
		return &localdirs.Refusal{Path: name, Reason: err, Remedy: remedyExclude}
	}
	c.events.addMark(name, m|markPolled)
	c.progress.isChanged = true
	return nil
}

// isDirectory is false below a directory that has gone, although a symbolic link in its place may lead to the same names.
func (c *cut) isDirectory(name string) bool {
	if found, isSeen := c.survey.seen[name]; isSeen {
		return found.info != nil && found.info.IsDir()
	}
	if name == "." {
		return true
	}
	return c.findings.kindAt(name) == dirstore.KindDirectory && c.isDirectory(path.Dir(name))
}

func (c *cut) see(name string, m mark) error { return c.seeAs(name, m, nil) }

// seeAs is see for a path that a listing has just described, unless info is nil.
func (c *cut) seeAs(name string, m mark, info fs.FileInfo) error {
	found, isSeen := c.survey.seen[name]
	found.mark |= m
	if isSeen || c.host.Local.Config.Exclude.Have(name) {
		if isSeen {
			c.survey.seen[name] = found
		}
		return nil
	}
	found.info = info
	if info == nil && (name == "." || c.isDirectory(path.Dir(name))) {
		info, err := c.tree.root.Lstat(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
			return c.retried(name, m, err)
		}
		found.info = info
	}
	if err := c.checkPath(name, found); err != nil {
		return err
	}
	c.survey.seen[name] = found
	isDirectory := c.isDirectory(name)
	wasDirectory := c.findings.kindAt(name) == dirstore.KindDirectory
	if isDirectory && len(name) <= dirstore.PathMax && (m&(markNamed|markLost) != 0 || c.tree.watches[name] == nil) {
		return c.list(name, m, wasDirectory)
	}
	if !isDirectory && wasDirectory {
		c.survey.listed[name] = true
	}
	if found.info != nil && found.info.Mode().IsRegular() {
		c.survey.inodes[filestat.StampOf(found.info).Inode]++
	}
	return nil
}

// list sees all that is in a directory.
func (c *cut) list(name string, m mark, wasDirectory bool) error {
	dir, err := c.tree.watch(name)
	var entries []fs.FileInfo
	if err == nil {
		entries, err = safedir.List(dir)
		err = errors.Join(err, dir.Close())
	}
	if err != nil {
		return c.retried(name, m|markNamed, err)
	}
	if wasDirectory {
		c.survey.listed[name] = true
	}
	for _, info := range entries {
		child := path.Join(name, info.Name())
		inherited := m & markLost
		if info.IsDir() {
			inherited |= markNamed
		} else if c.how.Program != nil {
			inherited |= markOpened
		}
		if err := c.seeAs(child, inherited, info); err != nil {
			return err
		}
		if base, suffix := dirstore.SplitBeside(child); suffix != "" && c.survey.seen[base].info != nil {
			c.survey.seen[base] = sighting{c.survey.seen[base].info, c.survey.seen[base].mark | markJournaled}
		}
	}
	return nil
}

// seeVanished adds the paths that have left with their directories, which have no events of their own.
func (c *cut) seeVanished() error {
	if len(c.survey.listed) == 0 {
		return nil
	}
	paths := maps.Keys(c.findings.next)
	for dir := range c.survey.listed {
		if c.baseline.index.Inside[dir] > 0 {
			paths = c.findings.eachPath
		}
	}
	var missing []string
	for name := range paths {
		_, isSeen := c.survey.seen[name]
		for dir := name; !isSeen && dir != "."; {
			dir = path.Dir(dir)
			if c.survey.listed[dir] {
				missing = append(missing, name)
				isSeen = true
			}
		}
	}
	slices.Sort(missing)
	for _, name := range missing {
		if !c.isDirectory(path.Dir(name)) {
			c.survey.seen[name] = sighting{} // also one that is excluded by now
		} else if err := c.see(name, 0); err != nil {
			return err
		}
	}
	return nil
}

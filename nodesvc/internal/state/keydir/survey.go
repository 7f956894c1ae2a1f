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

// survey finds out what is at the marked paths and below them, and which stored file each one continues. It reads no content.
type survey struct {
	how       *Cut
	host      *Host
	tree      *tree
	events    *events
	databases *databaseSet
	baseline  *baseline
	budget    *budget
	progress  *progress
	findings  *findings
	judge     *judge

	// Of the last call of seeAll.
	seen   map[string]sighting
	listed map[string]bool   // paths that were directories, and have been listed or are gone
	inodes map[uint64]int    // how many of the files that were seen have each inode
	former map[uint64]string // the paths that had inodes at the last cut, and have no longer
	links  map[uint64]uint64 // dirstore.Entry.Links, by inode
}

// seeAll begins afresh with the marked paths, and checks by how much the directory has grown.
func (s *survey) seeAll(marks map[string]mark) error {
	s.seen = make(map[string]sighting)
	s.listed = make(map[string]bool)
	s.inodes = make(map[uint64]int)
	s.former = make(map[uint64]string)
	s.links = make(map[uint64]uint64)
	if s.how.Program != nil {
		s.tree.recall = nil
	}
	if marks["."]&markNamed != 0 { // all will be listed
		s.seen = make(map[string]sighting, len(s.baseline.index.Entries)+1)
		s.inodes = make(map[uint64]int, len(s.baseline.index.Entries))
		if seen := s.seen; s.how.Program == nil && !s.host.Local.IsShared() {
			s.tree.recall = func(name string) fs.FileInfo { return seen[name].info }
		}
	}
	for _, name := range parentsFirst(marks) {
		if err := s.see(name, marks[name]); err != nil {
			return err
		}
	}
	if err := errors.Join(s.seeVanished(), s.seeLinks()); err != nil {
		return err
	}
	for name, found := range s.seen {
		inode := s.baseline.stamps.Files[name].Inode
		hasLeft := found.info == nil || filestat.StampOf(found.info).Inode != inode
		if inode != 0 && hasLeft {
			s.former[inode] = name
		}
		if hasLeft && marks["."]&markLost != 0 && !s.host.Local.IsShared() && s.how.Program != nil { // no event tells a deletion from a rename
			s.findings.taken[name] |= markUnlinked
		}
	}
	return s.checkGrowth()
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
func (s *survey) retried(name string, m mark, err error) error {
	var refusal *localdirs.Refusal
	switch {
	case s.budget.checkWanted() != nil || err == nil:
		return s.budget.failed
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR): // it has gone since it was seen
	case s.judge.damage != nil:
		return s.judge.damage
	case s.progress.attempts[name] < attemptsMax:
		s.progress.attempts[name]++
	case errors.As(err, &refusal):
		return err
	case errors.Is(err, syscall.EIO):
		return s.judge.refuseDamaged(name, err)
	case errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE):
		return fmt.Errorf("%w: cannot read %s: %w", ErrRestless, name, err)
	default:
		return &localdirs.Refusal{Path: name, Reason: err, Remedy: remedyExclude}
	}
	s.events.addMark(name, m|markPolled)
	s.progress.isChanged = true
	return nil
}

// isDirectory is false below a directory that has gone, although a symbolic link in its place may lead to the same names.
func (s *survey) isDirectory(name string) bool {
	if found, isSeen := s.seen[name]; isSeen {
		return found.info != nil && found.info.IsDir()
	}
	if name == "." {
		return true
	}
	return s.findings.kindAt(name) == dirstore.KindDirectory && s.isDirectory(path.Dir(name))
}

func (s *survey) see(name string, m mark) error { return s.seeAs(name, m, nil) }

// seeAs is see for a path that a listing has just described, unless info is nil.
func (s *survey) seeAs(name string, m mark, info fs.FileInfo) error {
	found, isSeen := s.seen[name]
	found.mark |= m
	if isSeen || s.host.Local.Config.Exclude.Have(name) {
		if isSeen {
			s.seen[name] = found
		}
		return nil
	}
	found.info = info
	if info == nil && (name == "." || s.isDirectory(path.Dir(name))) {
		info, err := s.tree.root.Lstat(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
			return s.retried(name, m, err)
		}
		found.info = info
	}
	if err := s.checkPath(name, found); err != nil {
		return err
	}
	s.seen[name] = found
	isDirectory := s.isDirectory(name)
	wasDirectory := s.findings.kindAt(name) == dirstore.KindDirectory
	if isDirectory && len(name) <= dirstore.PathMax && (m&(markNamed|markLost) != 0 || s.tree.watches[name] == nil) {
		return s.list(name, m, wasDirectory)
	}
	if !isDirectory && wasDirectory {
		s.listed[name] = true
	}
	if found.info != nil && found.info.Mode().IsRegular() {
		s.inodes[filestat.StampOf(found.info).Inode]++
	}
	return nil
}

// list sees all that is in a directory.
func (s *survey) list(name string, m mark, wasDirectory bool) error {
	dir, err := s.tree.watch(name)
	var entries []fs.FileInfo
	if err == nil {
		entries, err = safedir.List(dir)
		err = errors.Join(err, dir.Close())
	}
	if err != nil {
		return s.retried(name, m|markNamed, err)
	}
	if wasDirectory {
		s.listed[name] = true
	}
	for _, info := range entries {
		child := path.Join(name, info.Name())
		inherited := m & markLost
		if info.IsDir() {
			inherited |= markNamed
		} else if s.how.Program != nil {
			inherited |= markOpened
		}
		if err := s.seeAs(child, inherited, info); err != nil {
			return err
		}
		if base, suffix := dirstore.SplitBeside(child); suffix != "" && s.seen[base].info != nil {
			s.seen[base] = sighting{s.seen[base].info, s.seen[base].mark | markJournaled}
		}
	}
	return nil
}

// seeVanished adds the paths that have left with their directories, which have no events of their own.
func (s *survey) seeVanished() error {
	if len(s.listed) == 0 {
		return nil
	}
	paths := maps.Keys(s.findings.next)
	for dir := range s.listed {
		if s.baseline.index.Inside[dir] > 0 {
			paths = s.findings.eachPath
		}
	}
	var missing []string
	for name := range paths {
		_, isSeen := s.seen[name]
		for dir := name; !isSeen && dir != "."; {
			dir = path.Dir(dir)
			if s.listed[dir] {
				missing = append(missing, name)
				isSeen = true
			}
		}
	}
	slices.Sort(missing)
	for _, name := range missing {
		if !s.isDirectory(path.Dir(name)) {
			s.seen[name] = sighting{} // also one that is excluded by now
		} else if err := s.see(name, 0); err != nil {
			return err
		}
	}
	return nil
}

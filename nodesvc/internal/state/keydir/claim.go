package keydir

import (
	"io/fs"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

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

// hasReusedInode reports whether a file was created after the last cut had seen its inode at another path. The plain file there was
// deleted then, perhaps under a third name, for which no event names the stored path.
func (s *survey) hasReusedInode(name, former string) bool {
	known := s.baseline.stamps.Files[former]
	if name == former || known.Changed == 0 || s.host.Local.IsShared() || filestat.StampOf(s.seen[name].info) == known.Stamp {
		return false
	}
	return filestat.BornAt(s.tree.root, name) > known.Changed
}

package keydir

import (
	"io/fs"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// claim returns a new version of a file, with an id, and the stored entry that has this id, if there is one.
func (c *cut) claim(name string, info fs.FileInfo) (v *version, base dirstore.Entry) {
	inode := filestat.StampOf(info).Inode
	v = &version{Path: name, Mode: info.Mode().Perm(), Modified: info.ModTime().UnixNano()}
	earlier := c.findings.next[name]
	isClaimed := earlier != nil && earlier.stamp.Inode == inode && c.findings.claims[earlier.ID] == name
	if isClaimed && !c.findings.isUnlinked(earlier.basePath) {
		v.ID = earlier.ID
		base = c.baseline.index.Entries[earlier.basePath].Entry
	} else {
		c.findings.release(name)
		base = c.baseOf(name, inode)
		if base.Kind == dirstore.KindNone {
			c.findings.lastID++
			v.ID = c.findings.lastID
		} else {
			v.ID = base.ID
		}
	}
	v.Tag = base.Tag
	v.basePath = base.Path
	v.Links = c.survey.links[inode]
	c.findings.claims[v.ID] = name
	c.findings.taken[name] |= markPolled
	c.findings.next[name] = &version{Path: name, ID: v.ID, basePath: base.Path, stamp: filestat.Stamp{Inode: inode}} // until it is read
	return v, base
}

// baseOf returns the stored entry whose pages a file gets, or none. A file keeps its pages when it is renamed, and otherwise gets those
// of the file that it replaces, unless that one was renamed or deleted.
func (c *cut) baseOf(name string, inode uint64) dirstore.Entry {
	own := c.baseline.stamps.Files[name].Inode
	candidates := []string{name}
	switch {
	case own == inode:
	case c.survey.inodes[own] > 0:
		candidates = []string{c.survey.former[inode]}
	default:
		candidates = []string{c.survey.former[inode], name}
	}
	for _, candidate := range candidates {
		stored := c.baseline.index.Entries[candidate].Entry
		if _, isClaimed := c.findings.claims[stored.ID]; isClaimed || !stored.Kind.HasContent() {
			continue
		}
		if !c.findings.isUnlinked(candidate) && !c.hasReusedInode(name, candidate) {
			return stored
		}
	}
	return dirstore.Entry{}
}

// hasReusedInode reports whether a file was created after the last cut had seen its inode at another path. The plain file there was
// deleted then, perhaps under a third name, for which no event names the stored path.
func (c *cut) hasReusedInode(name, former string) bool {
	known := c.baseline.stamps.Files[former]
	if name == former || known.Changed == 0 || c.host.Local.IsShared() || filestat.StampOf(c.survey.seen[name].info) == known.Stamp {
		return false
	}
	return filestat.BornAt(c.tree.root, name) > known.Changed
}

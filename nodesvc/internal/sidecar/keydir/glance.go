package keydir

import (
	"io/fs"
	"path"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
)

// Nearly all files are as the last audit has left them. An audit passes those with one system call, or with none if a listing has just
// described them and no program has run since.

// recallCost is how many bytes of a step a file counts as that such a listing has.
const recallCost = pathCost / 8

// glance looks at files that follow each other in their directory. The zero value is ready.
type glance struct {
	name string
	dir  *safedir.Dir // at name; nil: it cannot be opened
}

// lstat returns nil after an error.
func (g *glance) lstat(root *safedir.Dir, name string) fs.FileInfo {
	if parent := path.Dir(name); parent != g.name {
		g.dir.Close()
		g.name = parent
		g.dir, _ = root.Sub(parent)
	}
	info, _ := g.dir.Lstat(path.Base(name))
	return info
}

// pathsByDirectory returns all paths. Those of a directory follow each other.
func (x *index) pathsByDirectory() []string {
	inside, paths := make(map[string][]string, len(x.inside)), make([]string, 0, len(x.entries)+1)
	for name := range x.entries {
		dir, _ := path.Split(name)
		inside[dir] = append(inside[dir], name)
	}
	for _, names := range inside {
		paths = append(paths, names...)
	}
	return paths
}

// isAsAudited reports whether a path is a plain file with the stamp that an audit has seen. If it reports false, compare decides.
func (s *auditStep) isAsAudited(name string) bool {
	known, wanted := s.stamps.files[name], s.index.entries[name]
	if wanted.kind != kindPlain || known.standing != audit.Audited || s.file.isBegun || s.round.IsThorough {
		return false
	}
	var info fs.FileInfo
	if !s.isRunning && s.recall != nil {
		info, s.left = s.recall(name), s.left-recallCost
	}
	if info == nil {
		info, s.left = s.glance.lstat(s.root, name), s.left-pathCost
	}
	return info != nil && info.Mode().IsRegular() && info.Mode().Perm() == wanted.mode && stampOf(info) == known.stamp
}

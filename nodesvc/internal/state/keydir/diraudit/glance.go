package diraudit

import (
	"io/fs"
	"path"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// Nearly all files are as the last audit has left them. An audit passes those with one system call, or with none if a listing has just
// described them and no program has run since.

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

// isAsAudited reports whether a path is a plain file with the stamp that an audit has seen. If it reports false, compare decides.
func (s *step) isAsAudited(name string) bool {
	known := s.dir.Stamps.Files[name]
	wanted := s.dir.Index.Entries[name]
	if wanted.Kind != dirstore.KindPlain || known.Standing != audit.Audited || s.walk.file.isBegun || s.round.IsThorough {
		return false
	}
	info := s.dir.Capture.Recall(name)
	if info != nil && !s.dir.IsRunning {
		s.left -= recallCost
	} else {
		info = s.glance.lstat(s.dir.Root, name)
		s.left -= pathCost
	}
	return info != nil && info.Mode().IsRegular() && info.Mode().Perm() == wanted.Mode && filestat.StampOf(info) == known.Stamp
}

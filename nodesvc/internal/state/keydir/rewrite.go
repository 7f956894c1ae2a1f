package keydir

import (
	"errors"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// A program rewrites a file when it truncates the file, writes it, and closes it. Until then, the store has the only whole version. So a
// cut that no response needs waits for the close, and the last cut can leave such a file out.

// rewriteMax is after how long a truncated file counts as one that the program keeps open, such as a log.
// Limit (programs): the time for which replicas keep the last whole version of a file that is being rewritten.
const rewriteMax = time.Minute

// ErrRewriting says that a cut with Cut.OnlyWrites has replicated nothing, because the program is rewriting a file.
var ErrRewriting = errors.New("the program is rewriting a file")

func (w *writer) isRewriting() bool { return w.hasTruncated && time.Since(w.since) < rewriteMax }

func isFresh(stamp filestat.Stamp) bool {
	return time.Since(time.Unix(0, stamp.Changed)).Abs() < patience
}

// postpones reports whether the cut ends because of an open file, for which it has no more patience. A file that has been quiet for that
// long is whole if it has bytes, and the program can also read it: stores such as TinyDB keep their file open, and cut its end off.
func (c *cut) postpones(v *version, w *writer) bool {
	if c.how.OnlyWrites == nil || w.isLasting || !w.isRewriting() {
		return false
	}
	isWhole := v.Size > 0 && !isFresh(v.stamp) && !c.how.OnlyWrites(v.stamp.Inode)
	if isWhole {
		return false
	}
	c.findings.taken[v.Path] &^= markNamed | markClosed // otherwise the next cut takes it for a new writer
	c.progress.isPostponed = true
	return true
}

// Rewrites returns the files of which the store has the version from before a rewrite, as of the last cut. goesOn says that the program
// has just written to a file that it rewrites, also if a response has needed a part of it.
func (d *Directory) Rewrites() (names []string, goesOn bool) {
	for name, w := range d.baseline.writers {
		if !w.isRewriting() {
			continue
		}
		info, err := d.tree.root.Lstat(name)
		if err != nil {
			continue
		}
		goesOn = goesOn || isFresh(filestat.StampOf(info))
		if !w.isLasting && filestat.NamesOf(info) == 1 {
			names = append(names, name)
		}
	}
	return names, goesOn
}

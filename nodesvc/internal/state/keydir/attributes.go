package keydir

import (
	"errors"
	"io/fs"
	"os"
	"path"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/xattr"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// An entry has the extended attributes of its file. A change of these has the same event as one of the mode.

func (f *findings) keepsAttributes() bool {
	return f.how.KeepsAttributes || f.baseline.index.HasAttributes
}

// attributesOf returns those of an open file, if the cut keeps any.
func (f *findings) attributesOf(file *os.File) (xattr.Set, error) {
	if !f.keepsAttributes() {
		return "", nil
	}
	return xattr.Of(file)
}

// attributesAt returns those of a directory or database. It opens a database only if they may have changed, which no commit does.
func (f *findings) attributesAt(name string, found sighting, before dirstore.Entry) (xattr.Set, error) {
	isOther := filestat.StampOf(found.info).Inode != f.baseline.stamps.Files[name].Inode
	mayDiffer := (found.mark|f.taken[name])&(markAttributes|markNamed|markLost) != 0 || isOther
	if !f.keepsAttributes() || before.Kind == dirstore.KindDatabase && !mayDiffer {
		return before.Attributes, nil
	}
	attributes, err := xattr.At(f.tree.root, name, found.info.Mode())
	if errors.Is(err, safedir.ErrIrregular) {
		return "", fs.ErrNotExist
	}
	return attributes, err
}

// markUnstoredAttributes has the cut read the files that have got attributes before the index could have any. It leaves out those above
// the limit, which would keep the key from starting.
func (c *cut) markUnstoredAttributes() {
	if !c.how.KeepsAttributes || c.baseline.index.HasAttributes || c.baseline.hasSoughtAttributes {
		return
	}
	c.baseline.hasSoughtAttributes = true
	var dir *safedir.Dir
	defer func() { dir.Close() }()
	above := ""
	for _, name := range c.baseline.index.PathsByDirectory() {
		if path.Dir(name) != above {
			dir.Close()
			above = path.Dir(name)
			dir, _ = c.tree.root.Sub(above) // it may be gone, or excluded
		}
		e := c.baseline.index.Entries[name].Entry
		if dir == nil || e.Kind == dirstore.KindLink || !xattr.MayHave(dir, path.Base(name)) {
			continue
		}
		if _, err := xattr.At(c.tree.root, name, e.FileMode()); err == nil {
			c.events.addMark(name, markAttributes)
		}
	}
}

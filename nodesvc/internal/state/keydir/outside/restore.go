package outside

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// rootMode is that of an upper directory.
const rootMode = 0o755

// restore is a call of Copies.Restore in progress.
type restore struct {
	files    *Files
	tree     *tree // of these
	ctx      context.Context
	from, to *safedir.Dir
}

// Restore makes the upper directory for a program that is about to start, with the key's files.
func (c Copies) Restore(ctx context.Context, image Image, upper string) (*Files, error) {
	f := &Files{image: image, upperPath: upper, deleted: make(map[string]bool), marked: make(map[string]bool)}
	f.tree.nodes = make(map[string]*node)
	root := f.tree.add(nil, ".", fs.ModeDir)
	root.mode = rootMode
	if err := safedir.Trusted.Mkdir(upper, rootMode); err != nil {
		return nil, err
	}
	from, err := c.Data.Sub(dirstore.OutsideDir)
	if err != nil {
		return f, filestat.IgnoreMissing(err)
	}
	defer from.Close()
	to, err := safedir.Trusted.Sub(upper)
	if err != nil {
		return nil, err
	}
	defer to.Close()
	r := restore{files: f, tree: &f.tree, ctx: ctx, from: from, to: to}
	err = errors.Join(c.readDeletions(f), r.fill(root))
	for name := range f.marked {
		err = cmp.Or(err, r.hide(name))
	}
	return f, err
}

// fill copies all that a directory has.
func (r restore) fill(dir *node) error {
	r.tree.noteCopy(dir, filestat.Stamp{})
	if dir.isPassing() {
		return nil
	}
	entries, err := r.from.List(dir.name)
	if databaseMarkIn(dir.name, entries) != "" {
		dir.isDatabase.Store(true)
	}
	dir.isWhole = dir.isWhole || r.files.isProgramsOwn(dir)
	for i := 0; err == nil && i < len(entries); i++ {
		if name := path.Join(dir.name, entries[i].Name()); r.files.image.wants(dir, name, entries[i]) {
			err = errors.Join(r.ctx.Err(), r.copy(r.tree.add(dir, name, entries[i].Mode().Type()), entries[i]))
		}
	}
	return err
}

func (r restore) copy(n *node, info fs.FileInfo) (err error) {
	if n.parent.mayLock(n.name) {
		_, isBare := readLock(r.from, n.name, info)
		r.files.locks = append(r.files.locks, Lock{n.name, isBare})
	}
	switch {
	case info.IsDir():
		n.mode = dirtar.KeptMode(info.Mode())
		if err := equalizeDirectory(r.from, n.name, n.mode, r.to, n.name); err != nil {
			return err
		}
		return r.fill(n)
	case info.Mode().IsRegular():
		err = r.copyFile(n.name, info)
	default:
		_, err = equalizeLink(r.from, n.name, r.to, n.name)
	}
	if err != nil {
		return err
	}
	made, err := r.to.Lstat(n.name)
	if err == nil {
		r.tree.noteCopy(n, filestat.StampOf(made))
		n.isSettled = true // it has an earlier time of modification than a write would give it
	}
	return err
}

func (r restore) copyFile(name string, info fs.FileInfo) error {
	source, err := filestat.OpenUnseen(r.from, name)
	if err != nil {
		return err
	}
	defer source.Close()
	_, err = equalizeFile(source, info, r.to, name, r.ctx.Err)
	return err
}

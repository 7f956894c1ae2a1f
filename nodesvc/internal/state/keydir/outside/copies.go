package outside

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// Copies are the files that a key has from outside of its volumes, while no program runs. Their paths are those in the image, without a
// slash at the start.
type Copies struct {
	Data *safedir.Dir // the key's directory
	Now  time.Time    // from which on files count as displaced
	// OnDisplace gets each path that is displaced.
	OnDisplace func(name string)
}

// YieldTo displaces the files that an image has too, and forgets the deletions, unless the program has made them above that very image.
func (c Copies) YieldTo(image Image) error {
	if _, err := c.Data.Lstat(dirstore.OutsideDir); err != nil {
		return filestat.IgnoreMissing(err)
	}
	id := make([]byte, len(image.ID)+1)
	if length, _ := c.Data.ReadStart(dirstore.OutsideImage, id); string(id[:length]) == image.ID {
		return nil
	}
	if err := errors.Join(c.yieldIn(".", image), c.Data.RemoveAll(context.Background(), dirstore.OutsideDeleted)); err != nil {
		return err
	}
	return c.noteImage(image.ID)
}

// yieldIn never leaves a part of a database, which would damage that of the image.
func (c Copies) yieldIn(dir string, image Image) error {
	entries, err := c.List(dir)
	if mark := databaseMarkIn(dir, entries); mark != "" && image.At(mark) != nil {
		return c.Displace(dir)
	}
	for i := 0; err == nil && i < len(entries); i++ {
		name := path.Join(dir, entries[i].Name())
		database, _ := dirstore.SplitBeside(name)
		switch original := image.At(name); {
		case original != nil && original.IsDir() && entries[i].IsDir():
			err = c.yieldIn(name, image)
		case original != nil || image.At(database) != nil:
			err = c.Displace(name)
		}
	}
	return err
}

// noteImage notes above which image the files are written.
func (c Copies) noteImage(id string) error {
	file, err := c.Data.OpenFile(dirstore.OutsideImage, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = file.WriteString(id)
	return errors.Join(err, file.Close())
}

// List returns the entries of a directory. There are none if the key has no such directory.
func (c Copies) List(dir string) ([]fs.FileInfo, error) {
	entries, err := c.Data.List(copyOf(dir))
	if hasGone(err) {
		return nil, nil
	}
	return entries, err
}

// Displace takes a path away from the program, if the key has it. It stays replicated, see dirstore.DisplacedDir.
func (c Copies) Displace(name string) error {
	if _, err := c.Data.Lstat(copyOf(name)); hasGone(err) {
		return nil
	}
	to := dirstore.DisplacedPath(name, c.Now)
	if err := c.Data.MkdirAll(path.Dir(to), 0o755); err != nil {
		return err
	}
	c.OnDisplace(name)
	return c.MoveOver(name, c.Data, to)
}

// MoveOver moves a path into another directory, if the key has it. Directories are merged, and the key's files replace others.
func (c Copies) MoveOver(name string, to *safedir.Dir, toName string) error {
	info, err := c.Data.Lstat(copyOf(name))
	if hasGone(err) {
		return nil
	} else if err != nil {
		return err
	}
	if present, err := to.Lstat(toName); err != nil || !present.IsDir() || !info.IsDir() {
		return errors.Join(to.RemoveAll(context.Background(), toName), c.Data.Rename(copyOf(name), to, toName))
	}
	entries, err := c.List(name)
	for i := 0; err == nil && i < len(entries); i++ {
		err = c.MoveOver(path.Join(name, entries[i].Name()), to, path.Join(toName, entries[i].Name()))
	}
	if err != nil {
		return err
	}
	return c.Data.Remove(copyOf(name))
}

package keydir

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// PutBack copies the regular files of another directory into this one, which is replicated, and keeps those that they replace. The next
// cut replicates them.
func (d *Directory) PutBack(from string) error {
	files, err := d.host.Local.Config.Store.Directory(d.tree.slot, d.tree.key)
	if err != nil {
		return err
	}
	defer files.Close()
	source, err := safedir.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	return source.Walk(".", func(name string, found fs.FileInfo) error {
		switch stored, isStored := d.baseline.index.Entries[name]; {
		case found.IsDir() && (!isStored || stored.Kind == dirstore.KindDirectory):
			return d.tree.root.MkdirAll(name, 0o755)
		case !found.Mode().IsRegular(), isStored && !stored.Kind.HasContent(), d.host.Local.Config.Exclude.Have(name):
			return api.NewProblem(api.CodeInvalid, "cannot put %q back: the key has another kind of file there, or it is excluded", name)
		default:
			return d.putBack(source, name, files)
		}
	})
}

func (d *Directory) putBack(source *safedir.Dir, name string, files *keystate.Directory) error {
	mode := fs.FileMode(0o644)
	suffixes := []string{""}
	if stored, isStored := d.baseline.index.Entries[name]; isStored {
		if isEqual, err := hasContent(source, name, files, stored.Entry); isEqual || err != nil {
			return err
		}
		if err := d.host.Local.KeepReplaced(d.tree.path, files, stored.Entry); err != nil {
			return err
		}
		mode = stored.Mode
		if stored.Kind == dirstore.KindDatabase {
			suffixes = append(suffixes, "-wal", "-shm", "-journal")
		}
	}
	for _, suffix := range suffixes {
		if err := filestat.IgnoreMissing(d.tree.root.Remove(name + suffix)); err != nil {
			return err
		}
	}
	target, err := d.tree.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = d.baseline.index.Entries[name].Attributes.Put(target)
	return errors.Join(err, copyFrom(target, source, name), target.Close())
}

// hasContent reports whether a file has the bytes of a stored one.
func hasContent(source *safedir.Dir, name string, files *keystate.Directory, e dirstore.Entry) (bool, error) {
	is := sha256.New()
	shouldBe := sha256.New()
	err := errors.Join(copyFrom(is, source, name), dirstore.WriteContent(shouldBe, files, e))
	return bytes.Equal(is.Sum(nil), shouldBe.Sum(nil)), err
}

func copyFrom(to io.Writer, source *safedir.Dir, name string) error {
	file, err := source.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(to, file)
	return err
}

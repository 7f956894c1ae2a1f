package keydir

import (
	"crypto/sha256"
	"errors"
	"io"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// ErrExists is the problem for a key that has a directory, and should have none.
var ErrExists = api.NewProblem(api.CodePrecondition, "the key exists")

// ErrTextLinks is the problem for an Import with LinksAreText, unless the key runs an image.
var ErrTextLinks = api.NewProblem(api.CodeInvalid, "only a key that runs an image can have links that lead out of its directory").InField("text_links")

// Import is a key's directory as a tar archive.
type Import struct {
	Archive io.Reader
	Digest  *dirstore.Origin // that the archive must have; nil: any
	Replace bool             // a directory that exists. Otherwise that is ErrExists
	PutBack bool             // the files are added to the directory: see Directory.PutBack
	Life    api.Life         // that the key must have; empty: any
	// LinksAreText allows the links that the archive marks as text, for the volumes of an image.
	LinksAreText bool
	DryRun       bool // only the key is checked
}

// Imported says what an import has done.
type Imported string

// The results of an import.
const (
	Created  Imported = "created"
	Replaced Imported = "replaced"
	Equal    Imported = "equal" // the key was imported from the same archive, and has not changed since
)

// Check returns what the import would do to a stored directory.
func (i Import) Check(stored *dirstore.Stored) (Imported, error) {
	switch {
	case i.PutBack:
		return Replaced, nil
	case !stored.Exists():
		return Created, nil
	case i.Digest != nil && *i.Digest != (dirstore.Origin{}) && stored.Origin() == *i.Digest:
		return Equal, nil
	case i.Replace:
		return Replaced, nil
	default:
		return "", ErrExists
	}
}

// Unpack makes a directory with the files of the archive. The caller removes it, also after an error.
func (i Import) Unpack(dir string) (dirstore.Origin, error) {
	digest := sha256.New()
	archive := io.TeeReader(i.Archive, digest)
	err := safedir.Trusted.Mkdir(dir, 0o700)
	extract := dirtar.Extract
	if i.LinksAreText {
		extract = dirtar.ExtractWithTextLinks
	}
	if err == nil {
		err = extract(archive, dir)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, archive)
	}
	switch origin := dirstore.Origin(digest.Sum(nil)); {
	case IsFull(err):
		return dirstore.Origin{}, ErrFull
	case err != nil:
		return dirstore.Origin{}, api.NewProblem(api.CodeInvalid, "%v", err)
	case i.Digest != nil && origin != *i.Digest:
		return dirstore.Origin{}, api.NewProblem(api.CodeInvalid, "the files have changed while they were read; stop the program that uses them")
	default:
		return origin, nil
	}
}

// Fill gives a directory the files that Unpack has made, and returns the origin for the cut that replicates them.
func (i Import) Fill(d *Directory, from string, origin dirstore.Origin) (dirstore.Origin, error) {
	if i.PutBack {
		return dirstore.Origin{}, d.PutBack(from)
	}
	return origin, d.Fill(from)
}

// ErrFull is the problem for errors of which IsFull is true.
var ErrFull = api.NewProblem(api.CodeStorageFull, "the disk of the key's directory is full")

// IsFull reports whether an error says that a disk has no room.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Fill replaces all files by those that are in another directory of the same file system, which is gone afterwards. No program runs.
func (d *Directory) Fill(from string) error {
	d.tree.recall = nil
	d.unwatchAll()
	d.tree.root.Close()
	err := d.host.Local.Config.Trash.Discard(safedir.Trusted, d.tree.path, d.tree.key)
	err = errors.Join(err, safedir.Trusted.Rename(from, safedir.Trusted, d.tree.path))
	if err != nil {
		return err
	}
	if d.tree.root, err = safedir.Trusted.Sub(d.tree.path); err == nil {
		d.tree.rootInfo, err = d.tree.root.Lstat(".")
	}
	d.events.note(".", "", dirwatch.Overflow)
	return err
}

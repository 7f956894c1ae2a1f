package keydir

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
)

// ErrExists is the problem for a key that has a directory, and should have none.
var ErrExists = api.NewProblem(api.CodePrecondition, "the key exists")

// Reader is the part of a nodesvc.Node that confirms reads.
type Reader interface {
	Read(ctx context.Context, key []byte, read func() error) error
}

// Confirmed is Stored, once the replicas have confirmed that the store is current.
func (h *Host) Confirmed(ctx context.Context, node Reader, slot api.Slot, key []byte) (stored *Stored, err error) {
	err = node.Read(ctx, key, func() (err error) {
		if stored != nil {
			stored.Close() // read is called again
		}
		stored, err = h.Stored(slot, key)
		return err
	})
	if err != nil && stored != nil {
		stored.Close()
		stored = nil
	}
	return stored, err
}

// Import is a key's directory as a tar archive.
type Import struct {
	Archive io.Reader
	Digest  *Origin // that the archive must have; nil: any
	Replace bool    // a directory that exists. Otherwise that is ErrExists
	PutBack bool    // the files are added to the directory: see Directory.PutBack
	DryRun  bool    // only the key is checked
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
func (i Import) Check(stored *Stored) (Imported, error) {
	switch {
	case i.PutBack:
		return Replaced, nil
	case !stored.Exists():
		return Created, nil
	case i.Digest != nil && *i.Digest != (Origin{}) && stored.Origin() == *i.Digest:
		return Equal, nil
	case i.Replace:
		return Replaced, nil
	default:
		return "", ErrExists
	}
}

// Unpack makes a directory with the files of the archive. The caller removes it, also after an error.
func (i Import) Unpack(dir string) (Origin, error) {
	digest := sha256.New()
	archive := io.TeeReader(i.Archive, digest)
	err := safedir.Trusted.Mkdir(dir, 0o700)
	if err == nil {
		err = dirtar.Extract(archive, dir)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, archive)
	}
	switch origin := Origin(digest.Sum(nil)); {
	case IsFull(err):
		return Origin{}, ErrFull
	case err != nil:
		return Origin{}, api.NewProblem(api.CodeInvalid, "%v", err)
	case i.Digest != nil && origin != *i.Digest:
		return Origin{}, api.NewProblem(api.CodeInvalid, "the files have changed while they were read; stop the program that uses them")
	default:
		return origin, nil
	}
}

// Fill gives a directory the files that Unpack has made, and returns the origin for the cut that replicates them.
func (i Import) Fill(d *Directory, from string, origin Origin) (Origin, error) {
	if i.PutBack {
		return Origin{}, d.PutBack(from)
	}
	return origin, d.Fill(from)
}

// ErrFull is the problem for errors of which IsFull is true.
var ErrFull = api.NewProblem(api.CodeStorageFull, "the disk of the key's directory is full")

// IsFull reports whether an error says that a disk has no room.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

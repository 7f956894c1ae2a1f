// Package deploy is the operator's side of releases: it packs their files, brings them to the nodes, and counts their keys.
package deploy

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/secrets"
)

// Bundle is the files of a release at one moment, in the pieces of package releasecall. The zero value has none.
type Bundle struct {
	Pieces []string // their digests
	Size   int64    // bytes
	file   *os.File // has no name
}

// Pack reads a directory through a finder of secrets, and tells progress how many bytes it has. The caller closes the Bundle.
func Pack(ctx context.Context, dir string, finder *secrets.Finder, progress func(bytes int64)) (*Bundle, error) {
	if entries, err := os.ReadDir(dir); err != nil {
		return nil, err
	} else if len(entries) == 0 {
		return nil, errors.New("the directory is empty")
	}
	file, err := os.CreateTemp("", "stead-release-")
	if err != nil {
		return nil, err
	}
	b := &Bundle{file: file}
	out := bufio.NewWriterSize(writerFunc(func(piece []byte) error {
		progress(b.Size + int64(len(piece)))
		return cmp.Or(ctx.Err(), b.add(piece))
	}), api.ReleasePieceSize)
	if err = os.Remove(file.Name()); err == nil {
		err = finder.Write(out, dir)
	}
	if err == nil {
		_, _ = out.Write(make([]byte, out.Available()%releasecall.PageSize)) // Flush has the error
		err = out.Flush()
	}
	if err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

type writerFunc func([]byte) error

func (f writerFunc) Write(data []byte) (int, error) { return len(data), f(data) }

func (b *Bundle) add(piece []byte) error {
	if b.Size += int64(len(piece)); b.Size > api.ReleaseSizeMax {
		return fmt.Errorf("the files of a release can have %d MiB together", api.ReleaseSizeMax>>20)
	}
	b.Pieces = append(b.Pieces, releasecall.Digest(piece))
	_, err := b.file.Write(piece)
	return err
}

func (b *Bundle) piece(index int) *io.SectionReader {
	from := int64(index) * api.ReleasePieceSize
	return io.NewSectionReader(b.file, from, min(api.ReleasePieceSize, b.Size-from))
}

// Close releases the Bundle.
func (b *Bundle) Close() { _ = b.file.Close() }

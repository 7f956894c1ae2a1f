package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/image"
	"github.com/stead-io/stead/internal/layer"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/secrets"
)

// downloadMax limits the layers of an image, of which the new ones count as their source has compressed them, in bytes. Only Stead's
// own compression shows whether they fit into api.ImageSizeMax. This limit spares the download of an image that is far above that.
const downloadMax = api.ImageSizeMax * 3 / 2

var errTooLarge = fmt.Errorf("the layers of an image can have %d GiB together when they are compressed", api.ImageSizeMax>>30)

// StoredLayer is a layer with the digests of its pieces.
type StoredLayer struct {
	api.Layer
	Pieces []string
}

// KnownLayers returns the layers of an image that a release has already, and of which the cluster has all pieces, by their digests.
func (n Nodes) KnownLayers(ctx context.Context, list api.ProgramList, wanted []api.Layer) (map[string]StoredLayer, error) {
	var listed []StoredLayer
	var pieces []string
	for _, program := range list.Programs {
		for _, release := range program.Releases {
			for i := 0; release.Image != nil && i < len(release.Image.Layers); i++ {
				found := release.Image.Layers[i]
				if slices.ContainsFunc(wanted, func(l api.Layer) bool { return l.Digest == found.Digest }) {
					listed = append(listed, StoredLayer{found, release.LayerPieces(i)})
					pieces = append(pieces, release.LayerPieces(i)...)
				}
			}
		}
	}
	missing, err := n.missing(ctx, pieces)
	known := make(map[string]StoredLayer)
	for _, l := range listed {
		if !slices.ContainsFunc(l.Pieces, func(piece string) bool { return slices.Contains(missing, piece) }) {
			known[l.Digest] = l
		}
	}
	return known, err
}

// missing returns those of some pieces that the cluster lacks, each once.
func (n Nodes) missing(ctx context.Context, pieces []string) ([]string, error) {
	if len(pieces) == 0 {
		return nil, nil
	}
	pieces = slices.Compact(slices.Sorted(slices.Values(pieces)))
	var slots []api.Slot
	for _, piece := range pieces {
		slots = append(slots, n.slotOf(piece))
	}
	census, err := n.count(ctx, slices.Compact(slices.Sorted(slices.Values(slots))), "")
	return slices.DeleteFunc(pieces, func(piece string) bool { return slices.Contains(census.Pieces, piece) }), err
}

// Layers are those of an image, in the pieces of package releasecall. It has the bytes only of those that were not known.
type Layers struct {
	Image  api.Image
	Pieces []string // of all layers
	New    int      // how many layers were read

	file    *os.File // has no name
	size    int64    // of the file
	total   int64    // bytes that count against api.ImageSizeMax so far
	content map[string]*io.SectionReader
}

// PackLayers reads and checks the layers of an image, except for the known ones. The caller closes the Layers.
func PackLayers(ctx context.Context, source *image.Source, known map[string]StoredLayer, finder *secrets.Finder, progress func(done, all int64)) (*Layers, error) {
	file, err := os.CreateTemp("", "stead-release-")
	if err != nil {
		return nil, err
	}
	l := &Layers{Image: source.Image, file: file, content: make(map[string]*io.SectionReader)}
	if err = os.Remove(file.Name()); err == nil {
		err = l.pack(ctx, source, known, finder, progress)
	}
	if err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

func (l *Layers) pack(ctx context.Context, source *image.Source, known map[string]StoredLayer, finder *secrets.Finder, progress func(done, all int64)) error {
	unknown, all, err := l.plan(source, known)
	if err != nil {
		return err
	}
	var done int64
	advance := func(bytes int) {
		done += int64(bytes)
		progress(done, all)
	}
	packed := make(map[string]StoredLayer)
	for _, i := range unknown {
		digest := source.Image.Layers[i].Digest
		err := source.Read(i, advance, func(archive io.Reader) (err error) {
			packed[digest], err = l.add(ctx, digest, archive, finder)
			return err
		})
		if err != nil {
			return fmt.Errorf("layer %d of %d: %w", i+1, len(source.Image.Layers), err)
		}
	}
	l.New, l.Image.Layers = len(unknown), nil
	for _, wanted := range source.Image.Layers {
		stored, isKnown := known[wanted.Digest]
		if !isKnown {
			stored = packed[wanted.Digest]
		}
		l.Image.Layers, l.Pieces = append(l.Image.Layers, stored.Layer), append(l.Pieces, stored.Pieces...)
	}
	return finder.Finish()
}

// plan returns the layers to read, and their bytes in the source. It counts the known ones, and refuses an image that cannot fit.
func (l *Layers) plan(source *image.Source, known map[string]StoredLayer) (unknown []int, all int64, err error) {
	var compressed int64
	for i, wanted := range source.Image.Layers {
		stored, isKnown := known[wanted.Digest]
		l.total += stored.Size
		isRepeated := slices.Index(source.Image.Layers, wanted) < i
		if isKnown || isRepeated {
			continue
		}
		unknown = append(unknown, i)
		all += source.Size(i)
		if source.IsCompressed(i) {
			compressed += source.Size(i)
		}
	}
	if l.total > api.ImageSizeMax || l.total+compressed > downloadMax {
		return nil, 0, fmt.Errorf("%w, and these have %d MiB", errTooLarge, (l.total+compressed)>>20)
	}
	return unknown, all, nil
}

// add checks a layer while it compresses it. It always compresses the layer itself, so the pieces are the same from whatever source the layer comes.
func (l *Layers) add(ctx context.Context, digest string, archive io.Reader, finder *secrets.Finder) (StoredLayer, error) {
	stored, begin := StoredLayer{Digest: digest}, l.size
	out := newCutter(func(piece []byte) error {
		stored.Pieces = append(stored.Pieces, releasecall.Digest(piece))
		return l.addPiece(stored.Pieces[len(stored.Pieces)-1], piece)
	})
	compressor, err := zstd.NewWriter(out, zstd.WithWindowSize(releasecall.LayerWindow), zstd.WithEncoderConcurrency(2), zstd.WithZeroFrames(true))
	if err != nil {
		return stored, err
	}
	reader := layer.NewReader(io.TeeReader(archive, compressor), digest)
	err = reader.Each(func(entry layer.Entry) error {
		if entry.Kind != layer.File || ctx.Err() != nil {
			return ctx.Err()
		}
		return finder.Search("/"+entry.Path, reader)
	})
	if err = cmp.Or(err, compressor.Close()); err != nil {
		return stored, err
	}
	stored.Size, stored.Room = l.size-begin+int64(len(out.piece)), reader.Room()
	err = out.finish() // it adds to stored
	return stored, err
}

func (l *Layers) addPiece(digest string, piece []byte) error {
	l.content[digest] = io.NewSectionReader(l.file, l.size, int64(len(piece)))
	l.size += int64(len(piece))
	l.total += int64(len(piece))
	if l.total > api.ImageSizeMax {
		return errTooLarge
	}
	_, err := l.file.Write(piece)
	return err
}

// Close releases the Layers.
func (l *Layers) Close() { _ = l.file.Close() }

// UploadLayers returns when the layers of a staged release are replicated, and how many bytes it has sent for that.
func (n Nodes) UploadLayers(ctx context.Context, l *Layers) (sent int64, err error) {
	missing, err := n.missing(ctx, l.Pieces) // only now does the staged release keep a prune from deleting them
	if err != nil {
		return 0, err
	}
	for _, digest := range missing {
		if l.content[digest] == nil {
			return 0, errors.New("a prune has removed one of its layers meanwhile; deploy again")
		}
		sent += l.content[digest].Size()
	}
	return sent, n.upload(ctx, missing, func(i int) *io.SectionReader {
		content := l.content[missing[i]]
		return io.NewSectionReader(content, 0, content.Size())
	})
}

// cutter cuts what it gets into pieces.
type cutter struct {
	piece []byte
	emit  func(piece []byte) error
}

func newCutter(emit func(piece []byte) error) *cutter {
	return &cutter{piece: make([]byte, 0, api.ReleasePieceSize), emit: emit}
}

func (c *cutter) Write(data []byte) (int, error) {
	for rest := data; len(rest) > 0; {
		n := min(len(rest), api.ReleasePieceSize-len(c.piece))
		c.piece, rest = append(c.piece, rest[:n]...), rest[n:]
		if len(c.piece) == api.ReleasePieceSize {
			if err := c.finish(); err != nil {
				return 0, err
			}
		}
	}
	return len(data), nil
}

// finish emits the piece that has begun, padded to whole pages.
func (c *cutter) finish() error {
	if len(c.piece) == 0 {
		return nil
	}
	padding := (api.ReleasePieceSize - len(c.piece)) % releasecall.PageSize
	piece := append(c.piece, make([]byte, padding)...)
	c.piece = c.piece[:0]
	return c.emit(piece)
}

package releases

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/dustin/go-humanize"
	"github.com/klauspost/compress/zstd"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/layer"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/safedir"
)

// directoryOfLayer is the same in all releases that have the layer.
func directoryOfLayer(l api.Layer) string { return l.Digest[:32] }

// directoriesOf returns the names of all directories that a release needs.
func directoriesOf(release api.Release) (names []string) {
	if release.Image == nil {
		return []string{directoryOf(release)}
	}
	for _, l := range release.Image.Layers {
		names = append(names, directoryOfLayer(l))
	}
	return names
}

// getLayers returns the layers of a release's image when they are complete, the lowest first. A layer that the image has twice counts at
// its higher place, which overlayfs needs. The work on the current layer goes on if ctx ends.
//
// Unlike get, it verifies nothing, because no program can change a layer. Layers are verified each hour, and after a start has failed.
func (f *files) getLayers(ctx context.Context, release api.Release) (layers []*placing, err error) {
	for i, l := range release.Image.Layers {
		p := f.begin(directoryOfLayer(l), func(p *placing) (err error) {
			p.isLayer = true
			p.manifest, err = f.placeLayer(filepath.Join(f.dir, p.name), l, release.LayerPieces(i))
			return err
		})
		select {
		case <-p.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if p.err != nil {
			return nil, fmt.Errorf("cannot unpack layer %d: %w", i+1, p.err)
		}
		layers = slices.DeleteFunc(layers, func(lower *placing) bool { return lower.name == p.name })
		layers = append(layers, p)
	}
	return layers, nil
}

func pathsOf(layers []*placing) (paths []string) {
	for _, p := range layers {
		paths = append(paths, p.dir)
	}
	return paths
}

// placeLayer reads the files of a layer once if they are there, and otherwise unpacks them first.
func (f *files) placeLayer(base string, l api.Layer, pieces []string) (manifest, error) {
	dir, sumPath := filepath.Join(base, filesName), filepath.Join(base, sumName)
	stored := make([]byte, sha256.Size)
	_, err := safedir.Trusted.ReadStart(sumPath, stored)
	wasComplete := err == nil
	var former manifest
	if wasComplete {
		if former, err = readManifest(dir); err == nil && bytes.Equal(former.digest(), stored) {
			return former, nil
		}
	}
	now, err := f.unpackLayer(base, l, pieces)
	if err != nil {
		return now, errors.Join(err, safedir.RemoveAll(base))
	}
	if path := now.differingIn(former); wasComplete && path != "" {
		f.damaged(filepath.Join(dir, path), filepath.Base(base))
	}
	sum, err := safedir.Trusted.OpenFile(sumPath, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return now, err
	}
	_, err = sum.Write(now.digest())
	return now, errors.Join(err, sum.Close())
}

func (f *files) unpackLayer(base string, l api.Layer, pieces []string) (manifest, error) {
	dir := filepath.Join(base, filesName)
	_ = safedir.Trusted.Mkdir(f.dir, 0o700) // it may exist
	if err := cmp.Or(safedir.RemoveAll(base), safedir.Trusted.Mkdir(base, 0o700), safedir.Trusted.Mkdir(dir, 0o700)); err != nil {
		return manifest{}, err
	}
	if err := f.checkRoom(l.Room); err != nil {
		return manifest{}, err
	}
	stored := f.join(pieces)
	defer stored.Close()
	archive, err := zstd.NewReader(io.LimitReader(stored, l.Size), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(releasecall.LayerWindow))
	if err != nil {
		return manifest{}, err
	}
	defer archive.Close()
	if err := layer.NewReader(archive, l.Digest).Unpack(dir); err != nil {
		return manifest{}, err
	}
	return readManifest(dir)
}

// checkRoom refuses a layer that would take the disk's reserve, without which the node cannot accept the writes of keys.
func (f *files) checkRoom(needed int64) error {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(f.dir, &disk); err != nil {
		return err
	}
	size, free := disk.Blocks*uint64(disk.Bsize), disk.Bavail*uint64(disk.Bsize)
	spare := free - min(free, f.reserve(size))
	if uint64(needed) > spare {
		return fmt.Errorf("it needs %s, and the disk has %s beyond its reserve", humanize.Bytes(uint64(needed)), humanize.Bytes(spare))
	}
	return nil
}

// digest is the same for equal manifests.
func (m manifest) digest() []byte {
	sum := sha256.New()
	for _, path := range slices.Sorted(maps.Keys(m.sums)) {
		fmt.Fprintf(sum, "%s\x00%08x", path, m.sums[path])
	}
	return sum.Sum(nil)
}

// getAll returns nil when the files or the layers of a release are complete.
func (f *files) getAll(ctx context.Context, release api.Release) (placed *placing, layers []*placing, err error) {
	if release.Image != nil {
		layers, err = f.getLayers(ctx, release)
	} else {
		placed, err = f.get(ctx, release)
	}
	return placed, layers, err
}

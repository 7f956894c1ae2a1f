// Package image reads a container image from a registry (registry.go) or from an archive (archive.go). It stores nothing, and only the
// command uses it: no node ever asks a registry.
//
// The invariant: a manifest, a configuration or a layer that does not have the digest by which it was named is an error.
//
// The formats are in https://github.com/opencontainers/image-spec.
package image

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/api"
)

// documentMax limits a manifest, an index or a configuration, in bytes.
const documentMax = 4 << 20

// store has the parts of images.
type store interface {
	// choose returns the image for an architecture.
	choose(architecture string) (parts, error)
	// open returns the bytes of a part, which the caller verifies.
	open(part v1.Descriptor) (io.ReadCloser, error)
	close()
}

// parts names the parts of one image.
type parts struct {
	config v1.Descriptor
	layers []v1.Descriptor
}

// Source is an image whose layers can be read.
type Source struct {
	// Image describes it. Its layers have only their digests.
	Image api.Image
	// UnknownSignal is the image's stop signal if Linux has no such signal.
	UnknownSignal string
	// Volumes are those of the image's settings, also if they are too many for a release.
	Volumes []string

	ctx    context.Context
	store  store
	layers []v1.Descriptor
}

// Open reads the description of an image for Linux on an architecture. name is an archive, a directory with the OCI layout, a reference
// to a registry, or "-" for an archive in input. The caller closes the Source.
func Open(ctx context.Context, name, architecture string, input io.Reader, progress func(bytes int64)) (*Source, error) {
	var from store
	var err error
	if isArchive(name) {
		from, err = openArchive(ctx, name, input, progress)
	} else {
		from, err = openRegistry(ctx, name)
	}
	if err != nil {
		return nil, err
	}
	s := &Source{ctx: ctx, store: from, Image: api.Image{Name: shownName(name), Architecture: architecture}}
	if err := s.describe(progress); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Source) describe(progress func(bytes int64)) error {
	chosen, err := s.store.choose(s.Image.Architecture)
	if err != nil {
		return err
	}
	content, err := readDocument(s.store, chosen.config)
	if err != nil {
		return fmt.Errorf("cannot read its configuration: %w", err)
	}
	config, err := v1.ParseConfigFile(bytes.NewReader(content))
	switch {
	case err != nil:
		return fmt.Errorf("cannot read its configuration: %w", err)
	case config.OS == "" && config.Architecture == "":
		return errors.New("it is no container image: its configuration names no platform")
	case config.OS != "linux" || config.Architecture != s.Image.Architecture:
		return &PlatformError{Wanted: s.Image.Architecture, Found: []string{config.OS + "/" + config.Architecture}}
	case len(chosen.layers) == 0 || len(chosen.layers) > api.ImageLayersMax:
		return fmt.Errorf("it has %d layers, and can have 1 to %d", len(chosen.layers), api.ImageLayersMax)
	case len(chosen.layers) != len(config.RootFS.DiffIDs):
		return fmt.Errorf("it has %d layers, and its configuration names %d", len(chosen.layers), len(config.RootFS.DiffIDs))
	}
	s.layers, s.Image.ID = chosen.layers, fmt.Sprintf("%x", sha256.Sum256(content))
	for i, digest := range config.RootFS.DiffIDs {
		if digest.Algorithm != "sha256" {
			return fmt.Errorf("the digest of layer %d is no SHA-256", i+1)
		}
		if size := s.layers[i].Size; size < 0 || size > api.LayerSizeMax {
			return fmt.Errorf("layer %d has %d bytes, and a layer can have %d GiB", i+1, size, api.LayerSizeMax>>30)
		}
		s.Image.Layers = append(s.Image.Layers, api.Layer{Digest: digest.Hex})
	}
	s.takeConfig(config.Config)
	return s.takeVolumes(config.Config.Volumes, progress)
}

// Size returns how many bytes Read takes from the registry or the archive for a layer.
func (s *Source) Size(index int) int64 { return s.layers[index].Size }

// IsCompressed reports whether the manifest says that the Size of a layer is that after a compression.
func (s *Source) IsCompressed(index int) bool {
	kind := string(s.layers[index].MediaType)
	return strings.HasSuffix(kind, "gzip") || strings.HasSuffix(kind, "zstd")
}

// Read gives use a layer as a tar archive, and tells progress of the bytes that it takes. use reads to the end, and checks the layer's digest.
func (s *Source) Read(index int, progress func(bytes int), use func(archive io.Reader) error) error {
	stored, err := s.store.open(s.layers[index])
	if err != nil {
		return err
	}
	defer stored.Close()
	verified := newVerifier(stored, s.layers[index])
	verified.progress = progress
	archive, err := decompress(verified)
	if err == nil {
		err = use(archive)
		_ = archive.Close() // only then is the verifier free
	}
	if s.ctx.Err() == nil { // also after an error, which may only follow from damage
		_, _ = io.Copy(io.Discard, verified) // the verifier keeps the error
	}
	return cmp.Or(s.ctx.Err(), verified.failure, err)
}

// Close releases the Source.
func (s *Source) Close() { s.store.close() }

// readDocument returns a small part.
func readDocument(from store, part v1.Descriptor) ([]byte, error) {
	if part.Size > documentMax {
		return nil, fmt.Errorf("it has %d bytes, and can have %d MiB", part.Size, documentMax>>20)
	}
	stored, err := from.open(part)
	if err != nil {
		return nil, err
	}
	defer stored.Close()
	return io.ReadAll(newVerifier(stored, part))
}

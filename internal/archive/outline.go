package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// The outline of a bundle is the bundle without the data of its records and chunks. It is all that a reader of other keys needs.
//
// A large bundle has its outline at the start of its only block, in a frame that zstd skips (RFC 8878, 3.1.2). So releases that know of no
// outlines read such a bundle as any other.
//
//	skippedMark | size u32, little-endian | the outline, sealed as a block at outlineOffset | the compressed bundle
//
// The outline is sealed by itself because a part of the outer block can be decrypted, but not authenticated.
const (
	skippedMark     = "\x50\x2a\x4d\x18"
	skippedHeadSize = len(skippedMark) + 4
	outlineOffset   = 0 // no other block has this nonce, since the header is there

	// A bundle gets an outline if it has outlinedSizeMin bytes, and outlineShare times as many as the outline. Otherwise that saves little.
	outlinedSizeMin = 16 << 10
	outlineShare    = 8
	// peekSize is how many bytes the first request for an outline reads.
	peekSize = 4 << 10
)

var errNoOutline = errors.New("the bundle has no outline")

// putBundle stores a bundle, with an outline if that pays.
func (a *Archive) putBundle(ctx context.Context, name string, b *Bundle) error {
	s := newSealer(a.key, a.path(name), nil)
	frames := compressor().EncodeAll(b.encode(), nil)
	if len(frames) >= outlinedSizeMin {
		outline := outlineFrame(s, b)
		if len(outline)*outlineShare <= len(frames) {
			frames = append(outline, frames...)
		}
	}
	return a.store(ctx, name, s.appendFrames(s.header(a.key), frames))
}

func outlineFrame(s sealer, b *Bundle) []byte {
	outline, _ := b.withDataOf(func(api.Slot, []byte) bool { return false })
	sealed := s.appendBlock(make([]byte, outlineOffset), outline.encode())
	head := binary.LittleEndian.AppendUint32([]byte(skippedMark), uint32(len(sealed)))
	return append(head, sealed...)
}

// withDataOf returns a copy of the bundle that has only the data of some keys, and reports whether it has a record or chunk of these.
func (b *Bundle) withDataOf(wants func(api.Slot, []byte) bool) (_ *Bundle, hasWanted bool) {
	filter := func(slot api.Slot, key, data []byte) []byte {
		if !wants(slot, key) && !wants(slot, nil) { // a Whole line has the records of all keys under the empty one
			return nil
		}
		hasWanted = true
		return data
	}
	copied := *b
	copied.Segments = slices.Clone(b.Segments)
	for i, segment := range b.Segments {
		records := slices.Clone(segment.Records)
		for j, r := range records {
			records[j].Data = filter(segment.Slot, r.Key, r.Data)
		}
		copied.Segments[i].Records = records
	}
	copied.Chunks = slices.Clone(b.Chunks)
	for i, c := range b.Chunks {
		copied.Chunks[i].Data = filter(c.Slot, c.Key, c.Data)
	}
	return &copied, hasWanted
}

// getOutline reads the outline of a listed bundle. The error may be errNoOutline.
func (a *Archive) getOutline(ctx context.Context, object bucket.Object) (*Bundle, error) {
	if object.Size < outlinedSizeMin {
		return nil, errNoOutline
	}
	s, start, err := a.peek(ctx, object.Name, peekSize)
	if err != nil {
		return nil, err
	}
	end := int64(skippedHeadSize) + int64(binary.LittleEndian.Uint32(start[len(skippedMark):]))
	if !bytes.HasPrefix(start, []byte(skippedMark)) || end*outlineShare > object.Size {
		return nil, errNoOutline
	}
	if end > int64(len(start)) {
		if s, start, err = a.peek(ctx, object.Name, end); err != nil {
			return nil, err
		}
	}
	raw, err := s.openBlock(outlineOffset, start[skippedHeadSize:end])
	if err != nil {
		return nil, err
	}
	return a.bundleOf(object.Name, raw)
}

// peek returns the first bytes of an object's block. They are decrypted, but not authenticated.
func (a *Archive) peek(ctx context.Context, name string, size int64) (sealer, []byte, error) {
	start, err := a.bucket.GetRange(ctx, a.path(name), 0, int64(headerSize)+size)
	if err != nil {
		return sealer{}, nil, a.readError(name, err)
	}
	s, err := sealerOf(a.key, a.path(name), start)
	if err != nil {
		return sealer{}, nil, err
	}
	return s, s.decryptStart(int64(headerSize), start[headerSize:]), nil
}

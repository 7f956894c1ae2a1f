package archive

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/record"
)

// Limits that nodes keep, in bytes.
const (
	BundleSizeMax = 8 << 20 // of Bundle.Size, give or take one record
	ChunkSizeMax  = 1 << 20
)

// What bundles are made of. Package record defines and explains these names.
type (
	Position = record.Position
	Part     = record.Part
	Effect   = record.Effect
	Record   = record.Record
)

// The values of Part and Effect.
const (
	State, Alarms           = record.State, record.Alarms
	Changes, Passes, Breaks = record.Changes, record.Passes, record.Breaks
)

// Segment is records that follow each other in a log.
type Segment struct {
	Slot    api.Slot
	After   Position // of the record before the first
	Records []Record
}

// Begin begins a line. The primary has listed the keys of the slot at the position, and will upload an image of each: the line's base.
// A key without one in the base has no state at the position.
type Begin struct {
	Slot   api.Slot  `json:"slot"`
	Line   LineID    `json:"line"`
	At     Position  `json:"at"`
	Time   time.Time `json:"time"`
	Reason string    `json:"reason,omitempty"` // why the line before cannot continue, for operators
	// Whole says that the service's state is not kept by key. Its images are snapshots of the slot, without a key.
	Whole bool `json:"whole,omitempty"`
}

// Complete says that all chunks of a line's base were uploaded.
type Complete struct {
	Slot   api.Slot `json:"slot"`
	Line   LineID   `json:"line"`
	Chunks uint64   `json:"chunks"`
}

// Chunk is a piece of an image: of one part of a key, at a position between two of its changes.
type Chunk struct {
	Slot   api.Slot
	Part   Part
	Key    []byte
	At     Position
	Time   time.Time // when the image was taken; the same in all of its chunks
	Index  uint32    // from 0
	IsLast bool
	// IsAbsent says that the key does not have this part. The image has one chunk then, without data.
	IsAbsent bool
	// Base is the line to whose base the image belongs, or zero. Number counts all chunks of that base, from 0.
	Base   LineID
	Number uint64
	Data   []byte
}

// Bundle is what a node uploads at once, for any of its slots. Bundles may arrive in any order, and repeat each other.
type Bundle struct {
	Previous  string              `json:"previous,omitempty"` // Upload sets it
	Begins    []Begin             `json:"begins,omitempty"`
	Completes []Complete          `json:"completes,omitempty"`
	Uploaded  api.ArchiveUploaded `json:"uploaded,omitzero"` // from the node's last order
	Segments  []Segment           `json:"-"`
	Chunks    []Chunk             `json:"-"`
}

// IsEmpty reports whether the bundle has nothing.
func (b *Bundle) IsEmpty() bool {
	return len(b.Begins)+len(b.Completes)+len(b.Segments)+len(b.Chunks) == 0
}

// Size returns about how many bytes the bundle has.
func (b *Bundle) Size() int {
	const overhead = 128
	size := overhead * (len(b.Begins) + len(b.Completes))
	for _, segment := range b.Segments {
		for _, record := range segment.Records {
			size += overhead + len(record.Key) + len(record.Data)
		}
	}
	for _, chunk := range b.Chunks {
		size += overhead + len(chunk.Key) + len(chunk.Data)
	}
	return size
}

func (b *Bundle) add(other *Bundle) {
	b.Begins, b.Completes = append(b.Begins, other.Begins...), append(b.Completes, other.Completes...)
	b.Segments, b.Chunks = append(b.Segments, other.Segments...), append(b.Chunks, other.Chunks...)
	b.Uploaded = latestOf(b.Uploaded, other.Uploaded)
}

func latestOf(a, b api.ArchiveUploaded) api.ArchiveUploaded {
	if b.Time.After(a.Time) {
		a, b = b, a
	}
	if b.Until.After(a.Until) {
		a.Until = b.Until
	}
	return a
}

func (a *Archive) getBundle(ctx context.Context, name string) (*Bundle, error) {
	raw, err := a.get(ctx, name)
	if err != nil {
		return nil, err
	}
	return a.bundleOf(name, raw)
}

func (a *Archive) bundleOf(name string, raw []byte) (*Bundle, error) {
	b, ok := decodeBundle(raw)
	if !ok {
		return nil, &ObjectError{a.path(name), ErrDamaged}
	}
	return b, nil
}

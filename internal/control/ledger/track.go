package ledger

import (
	"errors"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api/ring"
)

// blocksMin is how many blocks a track keeps whatever their size: the newest one may have just begun.
const blocksMin = 2

// Track is a series of rings without their epochs. Their version numbers rise, also from one generation to the next, and their times
// never fall. The zero value is an empty track.
type Track struct {
	Blocks []*block `json:"blocks,omitempty"` // the oldest first; exported only for JSON
}

// IsEmpty reports whether the track has no ring.
func (t Track) IsEmpty() bool { return len(t.Blocks) == 0 }

// Begin adds a ring that may have nothing in common with the one before. If unknownSince is not 0, the track does not know the rings from
// that time to this one.
func (t Track) Begin(point Point, hashing Hashing, table *ring.Table, unknownSince int64) Track {
	begun := newBlock(point, hashing, table)
	begun.UnknownSince = unknownSince
	return Track{Blocks: append(slices.Clip(t.Blocks), begun)}
}

// Append adds a step of the same generation to a track that is not empty.
func (t Track) Append(step Step) Track {
	if last := t.last(); last.isFull() {
		t = t.Begin(last.Last, last.Hashing, last.end().table, 0)
	}
	blocks := slices.Clone(t.Blocks)
	blocks[len(blocks)-1] = t.last().with(step)
	return Track{Blocks: blocks}
}

// End adds the last version of a generation to a track that is not empty, if no step has it.
func (t Track) End(last Point) Track {
	if last.Version.Number <= t.last().Last.Version.Number {
		return t
	}
	return t.Append(Step{Point: last})
}

// Record adds a ring, unless the track has its version. It is slower than Append, because it has to find the step.
func (t Track) Record(point Point, hashing Hashing, table *ring.Table) Track {
	if t.IsEmpty() {
		return t.Begin(point, hashing, table, 0)
	}
	last, shape := t.last(), Shape{Hashing: hashing, Bits: table.Bits, Replicas: table.Replicas}
	switch {
	case point.Version.Number <= last.Last.Version.Number:
		return t
	case shape != last.Shape || point.Version.Generation != last.First.Version.Generation:
		return t.Begin(point, hashing, table, 0)
	default:
		return t.Append(stepBetween(last.end().table, table, point))
	}
}

// Trim drops the oldest blocks until the track has at most so many bytes.
func (t Track) Trim(bytesMax int) Track {
	dropped := 0
	for bytes := t.Bytes(); bytes > bytesMax && len(t.Blocks)-dropped > blocksMin; dropped++ {
		bytes -= t.Blocks[dropped].bytes()
	}
	if dropped == 0 {
		return t
	}
	return Track{Blocks: slices.Clone(t.Blocks[dropped:])}
}

// Bytes returns the size of the track.
func (t Track) Bytes() (bytes int) {
	for _, b := range t.Blocks {
		bytes += b.bytes()
	}
	return bytes
}

func (t Track) last() *block { return t.Blocks[len(t.Blocks)-1] }

// Check returns an error if a track that was decoded cannot be read.
func (t Track) Check() error {
	for _, b := range t.Blocks {
		if b == nil {
			return errors.New("a block is null")
		}
		if err := b.check(); err != nil {
			return fmt.Errorf("cannot use the block of version %s: %w", b.First.Version, err)
		}
	}
	return nil
}

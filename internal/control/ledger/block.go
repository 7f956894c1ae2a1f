package ledger

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

const (
	// A block is full if its steps have blockBytesMin bytes, and blockTables times as many as its table. So tables take a small part of
	// a track, and a lookup reads little.
	blockBytesMin = 64 << 10
	blockTables   = 4
	// tailBytesMax is the most that an added step copies of the earlier ones.
	tailBytesMax = 1 << 10
)

// Hashing has the settings that decide, with the number of slots, which slot a key has.
type Hashing struct {
	HashKey string     `json:"hash_key"`
	Groups  api.Groups `json:"groups,omitempty"`
}

// HashingOf returns that part of the settings.
func HashingOf(settings api.Settings) Hashing {
	return Hashing{HashKey: settings.HashKey, Groups: settings.Groups}
}

// Shape is what two tables must have in common for a step to lead from one to the other.
type Shape struct {
	Hashing
	Bits     ring.Bits `json:"bits"`
	Replicas int       `json:"replicas"`
}

// Hasher returns the hash function of the keys.
func (s Shape) Hasher() (ring.Hasher, error) {
	return ring.NewHasher(api.Settings{Hash: api.HashSipHash24, HashKey: s.HashKey, Groups: s.Groups, SlotBits: int(s.Bits)})
}

// slotOf returns the slot that a key had.
func (s Shape) slotOf(key []byte) ring.Slot {
	hasher, _ := s.Hasher() // Track.Check has tried it
	return hasher.Slot(s.Bits, key)
}

// block is a whole table, and the steps that followed it in the same generation.
type block struct {
	Shape
	First Point `json:"first"` // of the table
	Last  Point `json:"last"`  // of the last step
	// UnknownSince is when a gap begins that ends with this block, 0 if there is none.
	UnknownSince int64  `json:"unknown_since,omitempty"`
	Table        packed `json:"table"`
	Steps        steps  `json:"steps"`
}

func newBlock(point Point, hashing Hashing, table *ring.Table) *block {
	var w writer
	w.number(uint64(len(table.Nodes)))
	for _, node := range table.Nodes {
		w.node(ring.Node{}, node)
	}
	w.indexes(table.Owners)
	shape := Shape{Hashing: hashing, Bits: table.Bits, Replicas: table.Replicas}
	return &block{Shape: shape, First: point, Last: point, Table: packed(w.data)}
}

// with returns the block with one more step.
func (b *block) with(step Step) *block {
	var w writer
	w.step(step, b.Last)
	next := *b
	next.Last, next.Steps = step.Point, b.Steps.with(w.data)
	return &next
}

func (b *block) bytes() int { return len(b.Table) + b.Steps.bytes }

func (b *block) isFull() bool { return b.Steps.bytes >= max(blockBytesMin, blockTables*len(b.Table)) }

// end returns a cursor after the last step.
func (b *block) end() *cursor {
	c := b.cursor()
	for c.hasNext {
		c.advance()
	}
	return c
}

func (b *block) check() error {
	_, err := b.Hasher()
	if err != nil {
		return err
	}
	if b.Bits > api.SlotBitsMax || b.Replicas < 1 || b.Replicas > api.ReplicasMax {
		return fmt.Errorf("2^%d slots with %d replicas are not possible", b.Bits, b.Replicas)
	}
	end := b.end()
	if end.isDamaged || end.Point != b.Last {
		return errDamaged
	}
	return nil
}

// steps has encoded steps in pieces, so that adding one copies little.
type steps struct {
	pieces []packed
	tail   packed
	bytes  int
}

func (s steps) with(step []byte) steps {
	if len(s.tail) >= tailBytesMax {
		s.pieces, s.tail = append(slices.Clip(s.pieces), s.tail), ""
	}
	s.tail += packed(step)
	s.bytes += len(step)
	return s
}

func (s steps) joined() packed {
	if len(s.pieces) == 0 {
		return s.tail
	}
	var all strings.Builder
	all.Grow(s.bytes)
	for _, piece := range s.pieces {
		all.WriteString(string(piece))
	}
	all.WriteString(string(s.tail))
	return packed(all.String())
}

// MarshalText implements encoding.TextMarshaler. The text does not depend on the pieces.
func (s steps) MarshalText() ([]byte, error) { return s.joined().MarshalText() }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *steps) UnmarshalText(text []byte) error {
	err := s.tail.UnmarshalText(text)
	s.pieces, s.bytes = nil, len(s.tail)
	return err
}

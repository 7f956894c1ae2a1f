package ledger

import (
	"iter"
	"slices"
	"sort"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Ring is a ring of a Track. Its table has no epochs and no version.
type Ring struct {
	Point
	Shape
	Table *ring.Table
}

// Move says that a slot has got another primary. Its Change is the cause, which need not be the one that has made the version.
type Move struct {
	Point
	Slot     ring.Slot
	From, To api.NodeID // "": none
}

// First returns the point of the oldest ring. The track must not be empty.
func (t Track) First() Point { return t.Blocks[0].First }

// Reach returns the times that the track knows. The track must not be empty.
func (t Track) Reach() api.HistoryReach {
	reach := api.HistoryReach{Begins: time.UnixMilli(t.First().Time).UTC()}
	for _, b := range t.Blocks[1:] {
		if b.UnknownSince != 0 && b.UnknownSince < b.First.Time {
			gap := api.HistoryGap{From: time.UnixMilli(b.UnknownSince).UTC(), To: time.UnixMilli(b.First.Time).UTC()}
			reach.Gaps = append(reach.Gaps, gap)
		}
	}
	return reach
}

// AtNumber returns the last ring up to a version number. ok is false if the track begins later.
func (t Track) AtNumber(number uint64) (found Ring, ok bool) {
	return t.lastRing(func(p Point) bool { return p.Version.Number <= number })
}

// UpTo returns a version number, or the last one before it if it lies between the end of a generation and the beginning of the next.
func (t Track) UpTo(number uint64) uint64 {
	i := t.lastBlock(func(p Point) bool { return p.Version.Number <= number })
	if i < 0 || i == len(t.Blocks)-1 {
		return number
	}
	return min(number, t.Blocks[i].Last.Version.Number)
}

// AtTime returns the last ring up to a time. ok is false if the track begins later.
func (t Track) AtTime(at int64) (found Ring, ok bool) {
	return t.lastRing(func(p Point) bool { return p.Time <= at })
}

func (t Track) lastRing(isReached func(Point) bool) (Ring, bool) {
	i := t.lastBlock(isReached)
	if i < 0 {
		return Ring{}, false
	}
	c := t.Blocks[i].cursor()
	c.advanceWhile(isReached)
	return Ring{Point: c.Point, Shape: t.Blocks[i].Shape, Table: c.table}, true
}

// lastBlock returns the index of the last block whose table is reached, -1 if there is none.
func (t Track) lastBlock(isReached func(Point) bool) int {
	return sort.Search(len(t.Blocks), func(i int) bool { return !isReached(t.Blocks[i].First) }) - 1
}

// AtTimes yields the position of each time with its table, which is valid until the next one. The times rise, and are not before the
// first ring.
func (t Track) AtTimes(times []int64) iter.Seq2[int, *ring.Table] {
	return func(yield func(int, *ring.Table) bool) {
		var c *cursor
		open := -1
		for i, at := range times {
			isReached := func(p Point) bool { return p.Time <= at }
			if needed := t.lastBlock(isReached); needed != open {
				open, c = needed, t.Blocks[needed].cursor()
			}
			c.advanceWhile(isReached)
			if !yield(i, c.table) {
				return
			}
		}
	}
}

// Moves yields the moves of all slots from one version number to another, both included, the oldest first. It leaves out what a
// Begin has changed.
func (t Track) Moves(first, last uint64) iter.Seq[Move] {
	return func(yield func(Move) bool) {
		for _, b := range t.Blocks {
			if b.Last.Version.Number < first || b.First.Version.Number >= last {
				continue
			}
			c := b.cursor()
			c.advanceWhile(func(p Point) bool { return p.Version.Number < first })
			for c.hasNext && c.next.Version.Number <= last {
				c.advance()
				for _, move := range c.moves {
					if !yield(move) {
						return
					}
				}
			}
		}
	}
}

// MovesUpTo yields the moves of a key up to a version number, the newest first.
func (t Track) MovesUpTo(key []byte, number uint64) iter.Seq[Move] {
	return func(yield func(Move) bool) {
		for i := t.lastBlock(func(p Point) bool { return p.Version.Number <= number }); i >= 0; i-- {
			for _, move := range slices.Backward(t.movesIn(i, key)) {
				if move.Version.Number <= number && !yield(move) {
					return
				}
			}
		}
	}
}

// MoveAfter returns the first move of a key after a version number. ok is false if there is none.
func (t Track) MoveAfter(key []byte, number uint64) (move Move, ok bool) {
	for i, b := range t.Blocks {
		if b.Last.Version.Number <= number {
			continue
		}
		for _, move := range t.movesIn(i, key) {
			if move.Version.Number > number {
				return move, true
			}
		}
	}
	return Move{}, false
}

// movesIn returns the moves of a key in a block, the oldest first. If the block begins a generation, the key may have another slot
// and node than at the end of the block before.
func (t Track) movesIn(i int, key []byte) (moves []Move) {
	b := t.Blocks[i]
	c, slot := b.cursor(), b.slotOf(key)
	if i > 0 && t.Blocks[i-1].Last != b.First {
		before := t.Blocks[i-1]
		move := Move{Point: b.First, Slot: slot, From: primaryOf(before.end().table, before.slotOf(key)), To: primaryOf(c.table, slot)}
		if move.From != move.To {
			moves = append(moves, move)
		}
	}
	for c.hasNext {
		c.advance()
		for _, move := range c.moves {
			if move.Slot == slot {
				moves = append(moves, move)
			}
		}
	}
	return moves
}

// ChangesOf returns the changes by which a node has become the primary of a slot, or has ceased to be.
func (t Track) ChangesOf(node api.NodeID) map[api.ChangeID]bool {
	changes := make(map[api.ChangeID]bool)
	var before *ring.Table // at the end of the last block
	for _, b := range t.Blocks {
		c := b.cursor()
		if before != nil && !slices.Equal(slotsOf(before, node), slotsOf(c.table, node)) { // a generation has begun
			changes[b.First.Change] = true
		}
		for c.hasNext {
			c.advance()
			for _, move := range c.moves {
				if move.From == node || move.To == node {
					changes[move.Change] = true
				}
			}
		}
		before = c.table
	}
	delete(changes, 0)
	return changes
}

func slotsOf(table *ring.Table, node api.NodeID) (slots []ring.Slot) {
	for slot := range table.Bits.Slots() {
		if primaryOf(table, ring.Slot(slot)) == node {
			slots = append(slots, ring.Slot(slot))
		}
	}
	return slots
}

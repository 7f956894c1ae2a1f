package replication

import (
	"math/bits"
	"sync/atomic"

	"github.com/stead-io/stead/api"
)

// slotSet collects slots for work that is done for many at once. It has a bit for each, and is safe for concurrent use.
type slotSet []atomic.Uint64

func newSlotSet(slots int) slotSet { return make(slotSet, (slots+63)/64) }

func (set slotSet) add(number api.Slot) { set[number/64].Or(1 << (number % 64)) }

func (set slotSet) remove(number api.Slot) { set[number/64].And(^(1 << (number % 64))) }

// each calls f with each slot of the set, in the order of their numbers. One that is added or removed meanwhile may be left out.
func (set slotSet) each(f func(api.Slot)) { set.visit((*atomic.Uint64).Load, f) }

// take empties the set, and calls f with each of its slots, in the order of their numbers. One that is added meanwhile is passed to f, or
// stays in the set.
func (set slotSet) take(f func(api.Slot)) {
	set.visit(func(word *atomic.Uint64) uint64 { return word.Swap(0) }, f)
}

func (set slotSet) visit(read func(*atomic.Uint64) uint64, f func(api.Slot)) {
	for i := range set {
		for word := read(&set[i]); word != 0; word &= word - 1 {
			f(api.Slot(64*i + bits.TrailingZeros64(word)))
		}
	}
}

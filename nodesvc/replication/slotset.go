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

// take empties the set, and calls f with each of its slots, in the order of their numbers. One that is added meanwhile is passed to f, or
// stays in the set.
func (set slotSet) take(f func(api.Slot)) {
	for i := range set {
		for word := set[i].Swap(0); word != 0; word &= word - 1 {
			f(api.Slot(64*i + bits.TrailingZeros64(word)))
		}
	}
}

package ringstate

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

func TestFoundedSlotsShareOneChunk(t *testing.T) {
	const count = 1 << api.SlotBitsMin
	var s Slots
	s.found(count)
	if s.Count() != count {
		t.Fatalf("there are %d slots, want %d", s.Count(), count)
	}
	for number, slot := range s.each() {
		if slot.Primary != ring.NoNode || slot != &s.chunks[0][number%chunkSlots] {
			t.Fatalf("slot %d has the primary %d, or memory of its own", number, slot.Primary)
		}
	}
}

package slotstore

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
)

// storeOfSlots returns a store with some slots, which have count values of size bytes in files.
func storeOfSlots(t testing.TB, slots, count, size int) *pebbleStore {
	s := mustOpen(t, nil)
	value := make([]byte, size)
	for slot := range slots {
		for i := range count {
			_, _ = rand.Read(value) // never fails
			mustPut(t, s, api.Slot(slot), fmt.Sprint("name", i), value)
		}
	}
	if err := s.db.pebble.Flush(); err != nil {
		t.Fatal(err)
	}
	return s
}

// Size is about that of a snapshot, also of small slots that share blocks, and if Pebble keeps the values in files of their own.
func TestSize(t *testing.T) {
	for _, size := range []int{100, 20_000} {
		testSize(t, 3, 1000, size)
		testSize(t, 100, 1, size)
		testSize(t, 10, sizeEntries-1, size) // and the header
	}
}

func testSize(t *testing.T, slots, count, size int) {
	s := storeOfSlots(t, slots, count, size)
	defer mustClose(t, s)
	want := uint64(len(stateOf(t, s, 1)))
	if got := s.Size(1); got < want*7/10 || got > want*13/10 {
		t.Errorf("%d values of %d bytes in each of %d slots: the size is %d, a snapshot has %d", count, size, slots, got, want)
	}
	if got := s.Size(999); got > 0 {
		t.Errorf("a slot without state has %d bytes", got)
	}
}

func BenchmarkSize(b *testing.B) {
	s := storeOfSlots(b, 100, 500, 100)
	defer mustClose(b, s)
	b.ResetTimer()
	for i := range b.N {
		s.Size(api.Slot(i % 100))
	}
}

// A large value that was written as a table shares its block with the entries before it, and does not fit into the cache.
func TestEmptySlotsReadNoLargeValue(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	defer mustClose(t, s)
	mustPut(t, s, 0, "small", nil)
	mustPut(t, s, 50, "large", make([]byte, largeValues.MinimumSize)) // then a compaction leaves values where they are
	if err := s.db.pebble.Flush(); err != nil {
		t.Fatal(err)
	}
	mustPut(t, s, 50, "large", make([]byte, valueSizeMax))
	if err := s.db.pebble.Compact(t.Context(), []byte{0}, []byte{255}, false); err != nil {
		t.Fatal(err)
	}
	before := s.db.pebble.Metrics().BlockCache.Misses
	for slot := range api.Slot(50) {
		if size := s.Size(slot); (size > 0) != (slot == 0) {
			t.Errorf("slot %d has %d bytes", slot, size)
		}
	}
	if read := s.db.pebble.Metrics().BlockCache.Misses - before; read > 10 {
		t.Errorf("%d blocks were read for one slot and 49 empty ones", read)
	}
}

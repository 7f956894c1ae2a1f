package slotstore

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/tests/wait"
)

// The disk space of deleted values is free again soon, although the deletions themselves fill no memtable.
func TestDeletedValuesFreeDisk(t *testing.T) {
	f := func(valueSize int) {
		t.Helper()
		store := mustOpen(t, vfs.NewMem())
		defer mustClose(t, store)
		store.reclaimer.SetDelay(10 * time.Millisecond)
		const total = 8 << 20
		value, random := make([]byte, valueSize), rand.NewChaCha8([32]byte{})
		for i := range total / valueSize {
			_, _ = random.Read(value)
			mustPut(t, store, 7, fmt.Sprint(i), value)
		}
		used := func() uint64 { // without Pebble's log, whose files it uses again
			metrics := store.db.pebble.Metrics()
			return metrics.DiskSpaceUsage() - metrics.WAL.PhysicalSize - metrics.WAL.ObsoletePhysicalSize
		}
		if err := store.db.pebble.Compact(t.Context(), []byte{0}, []byte{0xff}, false); err != nil || used() < total {
			t.Fatalf("the values take %d bytes, %v", used(), err)
		}
		for i := range total / valueSize {
			err := store.Update(7, 1, func(batch Batch) error {
				batch.Delete(keyNamed(fmt.Sprint(i)))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			store.Reclaim()
		}
		if !wait.Within(wait.Limit, func() bool { return used() <= total/4 }) {
			t.Errorf("values of %d bytes: %d of %d bytes are still in use\n%s", valueSize, used(), total, store.db.pebble.Metrics())
		}
	}
	f(1 << 20)
	f(4 << 10)
}

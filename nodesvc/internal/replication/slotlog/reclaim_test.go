package slotlog

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/tests/wait"
)

// The disk space of trimmed records is free again soon, although nothing more is written and each slot keeps its last record.
func TestTrimmedRecordsFreeDisk(t *testing.T) {
	f := func(recordSize int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) { // no time passes while Pebble works
			store, _ := openAndLoad(t, vfs.NewMem())
			defer mustClose(t, store)
			backend := store.(*diskStore).backend.(*disk)
			const total, slots = 8 << 20, 32
			random := rand.NewChaCha8([32]byte{1})
			last := ownership.Seq(total / slots / recordSize)
			for seq := range last {
				for slot := range api.Slot(slots) {
					record := make([]byte, recordSize)
					_, _ = random.Read(record)
					store.Append(slot, []Entry{{Seq: seq + 1, Record: record}}, nil, nil)
				}
			}
			synctest.Wait()
			flush(t, store)
			for slot := range api.Slot(slots) {
				store.Trim(slot, last)
			}
			used := func() uint64 { // without Pebble's log, whose files it uses again
				metrics := backend.db.Metrics()
				return metrics.DiskSpaceUsage() - metrics.WAL.PhysicalSize - metrics.WAL.ObsoletePhysicalSize
			}
			if !wait.Within(3*largeRecords.RewriteMinimumAge, func() bool { return used() <= total/4 }) {
				t.Errorf("records of %d bytes: %d of %d bytes are still in use\n%s", recordSize, used(), total, backend.db.Metrics())
			}
		})
	}
	f(1000)
	f(16 << 10)
}

// A small trim now and then writes no table.
func TestBudgetOfSmallTrims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, _ := openAndLoad(t, vfs.NewMem())
		defer mustClose(t, store)
		const slots = 8
		for slot := range api.Slot(slots) {
			store.Append(slot, []Entry{{Seq: 1, Record: make([]byte, 300<<10)}, {Seq: 2, Record: []byte("last")}}, nil, nil)
		}
		time.Sleep(time.Minute)
		db := store.(*diskStore).disk.db
		before := db.Metrics().Flush.Count
		for slot := range api.Slot(slots) {
			store.Trim(slot, 2)
			time.Sleep(time.Minute)
		}
		if flushes := db.Metrics().Flush.Count - before; flushes > 0 {
			t.Errorf("%d trims have caused %d flushes", slots, flushes)
		}
	})
}

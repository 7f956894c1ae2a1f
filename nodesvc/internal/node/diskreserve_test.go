package node

import (
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// sizedLog is a log on a disk of a given size.
type sizedLog struct {
	slotlog.Store
	size uint64
}

func (l sizedLog) Free() (free, size uint64, err error) { return l.size, l.size, nil }

// TestReserve checks how much of a disk stays free.
func TestReserve(t *testing.T) {
	f := func(configured, disk, want uint64) {
		t.Helper()
		if got := reserve(configured, sizedLog{size: disk}); got != want {
			t.Errorf("reserve(%d) of a disk of %d bytes: %d, want %d", configured, disk, got, want)
		}
	}
	f(0, 0, 0) // in memory
	f(7, 100<<30, 7)
	f(0, 64<<20, 16<<20)
	f(0, 10<<30, 1<<30)
	f(0, 100<<30, 5<<30)
}

package replication

import (
	"sync/atomic"

	"github.com/stead-io/stead/nodesvc/replication/slotlog"
)

// diskSpace says whether the log's disk has space for more.
type diskSpace struct {
	log     slotlog.Store
	reserve uint64 // bytes that stay free
	full    atomic.Bool

	isServiceFull func() bool // see Config.IsServiceFull
	serviceFull   atomic.Bool // its last result
}

// isFull reports whether writes are refused, as of the last update.
func (d *diskSpace) isFull() bool { return d.full.Load() }

// update checks the disks. It reports whether one has become full, or has room again.
func (d *diskSpace) update() (changed bool) {
	full, serviceFull := !d.fits(0), d.isServiceFull != nil && d.isServiceFull()
	changed = d.serviceFull.Swap(serviceFull) != serviceFull
	return d.full.Swap(full) != full || changed
}

// fits reports whether the disk takes size bytes more and keeps its reserve.
func (d *diskSpace) fits(size uint64) bool {
	free, total, err := d.log.Free()
	if err != nil || total == 0 {
		return err == nil
	}
	return free >= d.reserve+size
}

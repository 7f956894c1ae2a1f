package replication

import (
	"context"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// diskSpace says whether the log's disk has space for more.
type diskSpace struct {
	log     slotlog.Store
	reserve uint64 // bytes that stay free
	full    atomic.Bool
	low     atomic.Bool // less than fulldisk.Floor is free

	borrowed atomic.Int64 // the sum of slot.borrowed

	isServiceFull func() bool // see Config.IsServiceFull
	serviceFull   atomic.Bool // its last result
}

// isFull reports whether writes are refused, as of the last update.
func (d *diskSpace) isFull() bool { return d.full.Load() }

// hasNoRoom reports whether a disk of the node or of its service is nearly full.
func (d *diskSpace) hasNoRoom() bool { return d.isFull() || d.serviceFull.Load() }

// update checks the disks. It reports whether one has become full, or has room again.
func (d *diskSpace) update() (changed bool) {
	full, serviceFull := !d.fits(0), d.isServiceFull != nil && d.isServiceFull()
	changed = d.serviceFull.Swap(serviceFull) != serviceFull
	low := full && !d.hasFree(fulldisk.Floor(d.reserve))
	wasLow := d.low.Swap(low)
	changed = changed || wasLow != low
	return d.full.Swap(full) != full || changed
}

// fits reports whether the disk takes size bytes more and keeps its reserve.
func (d *diskSpace) fits(size uint64) bool { return d.hasFree(d.reserve + size) }

func (d *diskSpace) hasFree(bytes uint64) bool {
	free, total, err := d.log.Free()
	if err != nil || total == 0 {
		return err == nil
	}
	return free >= bytes
}

// HasFullDisk reports whether this store is the primary of a slot, and refuses its ordinary writes for lack of space.
func (e *Engine) HasFullDisk(number api.Slot) bool {
	s := e.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.primary != nil && s.primary.hasFullDisk()
}

func (p *primary) hasFullDisk() bool { return p.engine.disk.hasNoRoom() || p.isAnyFull() }

// borrowShare: all primaries together borrow at most a quarter of a follower's reserve, because they do not know how much it has left.
const borrowShare = 4

// admit returns why a record of some size cannot be appended now, or nil. The slot is locked.
func (o *slotOp) admit(ctx context.Context, size int) error {
	err := o.checkWritable()
	switch {
	case err == nil:
		o.slot.repay()
		return nil
	case api.CodeOf(err) != api.CodeStorageFull:
		return err
	case fulldisk.IsFreeing(ctx):
		return nil
	case fulldisk.IsBorrowing(ctx) && o.slot.borrow(int64(size)):
		return nil
	}
	return err
}

// borrow reports whether the node's share of the reserve has had room for a record. The slot is locked.
func (s *slot) borrow(size int64) bool {
	disk := &s.engine.disk
	primaries := max(1, len(s.engine.cluster.info.Load().nodes)-1) // that one node may follow
	share := int64(disk.reserve/borrowShare) / int64(primaries)
	total := disk.borrowed.Add(size)
	if total > share || disk.low.Load() {
		disk.borrowed.Add(-size)
		return false
	}
	s.borrowed += size
	return true
}

// repay returns what the slot has borrowed, unless it still refuses writes for lack of space. The slot is locked.
func (s *slot) repay() {
	if s.borrowed == 0 {
		return
	}
	if s.primary == nil || !s.primary.hasFullDisk() {
		s.engine.disk.borrowed.Add(-s.borrowed)
		s.borrowed = 0
	}
}

package slotstore

import (
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// stallCheckInterval is how often a probe that waits looks for the reason.
const stallCheckInterval = 250 * time.Millisecond

// Pebble stalls all writes while too many tables wait to be merged. During a large import that can take seconds. Such a store is busy and
// not hung, as long as its merges go on.

// stalls says whether Pebble stalls writes now.
type stalls struct{ isOn atomic.Bool }

func (s *stalls) follow(listener *pebble.EventListener) {
	listener.WriteStallBegin = func(pebble.WriteStallBeginInfo) { s.isOn.Store(true) }
	listener.WriteStallEnd = func() { s.isOn.Store(false) }
}

// mergeWork changes whenever a flush or a merge has written something.
type mergeWork struct{ flushes, merges, bytes int64 }

func (d *database) mergeWork() mergeWork {
	metrics := d.pebble.Metrics()
	return mergeWork{metrics.Flush.Count, metrics.Compact.Count, metrics.Compact.InProgressBytes}
}

// awaitUnlessBusy waits until done is closed, and returns true. It returns false earlier if writes wait for merges that go on.
func (d *database) awaitUnlessBusy(done <-chan struct{}) (isDone bool) {
	ticker := time.NewTicker(stallCheckInterval)
	defer ticker.Stop()
	var before *mergeWork
	for {
		select {
		case <-done:
			return true
		case <-ticker.C:
		}
		if !d.stalls.isOn.Load() {
			before = nil
			continue
		}
		work := d.mergeWork()
		if before != nil && work != *before {
			return false
		}
		before = &work
	}
}

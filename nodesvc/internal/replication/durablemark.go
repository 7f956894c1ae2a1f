package replication

import (
	"sync"

	"github.com/stead-io/stead/api"
)

// durableMark is how far the disk has a slot's log. The store's goroutine advances it while the slot may be locked by a
// goroutine that waits for the store, so the mark has its own lock, which is taken after the slot's.
type durableMark struct {
	mu          sync.Mutex
	truncations int // so far: a write queued before a truncation says nothing about the records that are appended after it
	seq         seq
	epoch       api.Epoch
}

// truncationCount returns how often the log was truncated. A caller reads it before it queues a write, and passes it to
// advanceSeq once the write is on disk.
func (d *durableMark) truncationCount() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.truncations
}

// advanceSeq records that the disk has the log up to last, unless it was truncated since.
func (d *durableMark) advanceSeq(truncations int, last seq) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if truncations == d.truncations && last > d.seq {
		d.seq = last
	}
}

// advanceEpoch records that the disk has an adopted epoch.
func (d *durableMark) advanceEpoch(epoch api.Epoch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.epoch = max(d.epoch, epoch)
}

// truncated records that the log was truncated to last, and returns how often it was.
func (d *durableMark) truncated(last seq) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.truncations++
	d.seq = min(d.seq, last)
	return d.truncations
}

func (d *durableMark) load() (last seq, epoch api.Epoch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.seq, d.epoch
}

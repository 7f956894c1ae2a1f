package membership

import (
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// storeRepeat is how often heartbeats say what the node has found on its disks, unless that has changed in a way that matters.
const storeRepeat = 2 * time.Second

// StoreReport has what heartbeats say about the data directory and the disks.
type StoreReport struct {
	Latest atomic.Pointer[api.StoreReport] // nil: they say nothing
	Bytes  atomic.Uint64                   // for api.Load

	// Only the goroutine of the heartbeats uses these.
	sent   api.StoreReport
	sentAt time.Time
}

// next returns the report for a heartbeat, or nil if a recent heartbeat had nearly the same one.
func (r *StoreReport) next(now time.Time) *api.StoreReport {
	report := r.Latest.Load()
	if report == nil || report.Full == r.sent.Full && report.DifferingCount == r.sent.DifferingCount && now.Sub(r.sentAt) < storeRepeat {
		return nil
	}
	r.sent, r.sentAt = *report, now
	return report
}

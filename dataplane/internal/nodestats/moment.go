package nodestats

import (
	"sync/atomic"
	"time"
)

// Moment is a time on the monotonic clock that goroutines can share. The zero value is the start of the process.
type Moment struct{ sinceStart atomic.Int64 }

var start = time.Now()

// Set sets the moment to a time.
func (m *Moment) Set(to time.Time) { m.sinceStart.Store(int64(to.Sub(start))) }

// SetNow is Set with the present time, and cheaper.
func (m *Moment) SetNow() { m.sinceStart.Store(int64(time.Since(start))) }

// Until returns the duration from the moment to a time.
func (m *Moment) Until(later time.Time) time.Duration {
	return later.Sub(start) - time.Duration(m.sinceStart.Load())
}

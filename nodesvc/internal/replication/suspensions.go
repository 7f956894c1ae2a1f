package replication

import (
	"sync/atomic"
	"time"
)

// suspendedMin is how long this process must have done nothing to count as suspended, for instance because others use the CPU.
const suspendedMin = 3 * pulseInterval

// suspensions knows when this process was suspended. Meanwhile the answers of other nodes arrive, and are not read.
type suspensions struct {
	lastRun atomic.Int64 // in nanoseconds of Unix time
	end     atomic.Int64 // of the last suspension
}

// running is called every pulseInterval.
func (s *suspensions) running(now time.Time) {
	if last := s.lastRun.Swap(now.UnixNano()); last > 0 && now.UnixNano()-last > int64(suspendedMin) {
		s.end.Store(now.UnixNano())
	}
}

// lastEnd returns when the last suspension ended.
func (s *suspensions) lastEnd(now time.Time) time.Time {
	if last := s.lastRun.Load(); last > 0 && now.UnixNano()-last > int64(suspendedMin) {
		return now // and running was not called yet
	}
	return time.Unix(0, s.end.Load())
}

package replication

import (
	"sync/atomic"
	"time"
)

// A slot is quiet if its last request ended so long ago that the next one is unlikely to come during a handover.
const (
	quietFactor = 10 // times as long as handovers take
	quietMin    = 100 * time.Millisecond
	quietMax    = 3 * time.Second
)

// isQuiet reports whether the slot has no request, and is unlikely to get one during a handover.
func (s *slot) isQuiet(now time.Time, handoverTime time.Duration) bool {
	if s.primary == nil {
		return true
	}
	quietAfter := min(max(quietFactor*handoverTime, quietMin), quietMax)
	return !s.primary.isInUse() && now.Sub(s.primary.lastOpEnded) > quietAfter
}

// movingAverage is the average of recent durations, 0 if there was none.
type movingAverage struct{ nanoseconds atomic.Int64 }

func (a *movingAverage) load() time.Duration { return time.Duration(a.nanoseconds.Load()) }

// add counts a duration. One that is lost because two are added at once does not matter.
func (a *movingAverage) add(took time.Duration) {
	const steps = 8
	if old := a.nanoseconds.Load(); old == 0 {
		a.nanoseconds.Store(int64(took))
	} else {
		a.nanoseconds.Store(old + (int64(took)-old)/steps)
	}
}

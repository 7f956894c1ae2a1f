package alarms

import (
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// LatenessBounds are the upper bounds of the buckets of Stats.Lateness, in seconds. The last bucket has no bound.
var LatenessBounds = [...]float64{0.01, 0.05, 0.1, 0.5, 1, 5, 10, 60, 600, 3600}

// Stats are the values of a Runner's metrics.
type Stats struct {
	api.AlarmCounts
	Sent, Failed uint64 // attempts that have succeeded and failed
	// Lateness has the number of first attempts by how long the alarm had been due.
	Lateness    [len(LatenessBounds) + 1]uint64
	LatenessSum time.Duration
}

type stats struct {
	sent, failed atomic.Uint64
	lateness     [len(LatenessBounds) + 1]atomic.Uint64
	latenessSum  atomic.Int64
}

// ended counts an attempt that has begun at a time, and reached the service.
func (s *stats) ended(e *entry, begun time.Time, outcome error) {
	if outcome == nil {
		s.sent.Add(1)
	} else {
		s.failed.Add(1)
	}
	if e.Failures > 0 {
		return
	}
	late := max(0, min(begun.Sub(e.At), begun.Sub(e.Accepted)))
	bucket := 0
	for bucket < len(LatenessBounds) && late.Seconds() > LatenessBounds[bucket] {
		bucket++
	}
	s.lateness[bucket].Add(1)
	s.latenessSum.Add(int64(late))
}

// lateMax is up to which number late keys are counted, so that the numbers cost little even when all alarms are late.
const lateMax = 10_000

// Stats returns the present values, for the slots that this node serves.
func (r *Runner) Stats(serves func(api.Slot) bool) Stats {
	s := Stats{Sent: r.stats.sent.Load(), Failed: r.stats.failed.Load(), LatenessSum: time.Duration(r.stats.latenessSum.Load())}
	for i := range s.Lateness {
		s.Lateness[i] = r.stats.lateness[i].Load()
	}
	now := r.config.Now()
	for slot := range r.config.Store.config.Slots {
		if r.config.Store.known.info(api.Slot(slot)).totals == (totals{}) || !serves(api.Slot(slot)) {
			continue
		}
		counts, err := r.config.Store.counts(api.Slot(slot), now, lateMax-s.Late)
		if err != nil {
			return s // the store has failed, and with it the engine
		}
		s.Waiting += counts.Waiting
		s.Late += counts.Late
		s.Failing += counts.Failing
		s.Dead += counts.Dead
		s.Paused += counts.Paused
	}
	return s
}

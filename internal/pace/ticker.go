package pace

import (
	"sync"
	"time"
)

// grid is the time between two wake-ups of an idle process: that between two beats. Waking costs more CPU time than most periodic jobs do,
// so these jobs all begin on the grid.
const grid = 250 * time.Millisecond

// origin is where the grid begins. Each process has its own, so that the beats of many nodes do not reach the leader together.
var origin = time.Now()

// Align shortens the pause of a periodic job by less than 250 ms, so that it ends together with the pauses of other jobs.
func Align(pause time.Duration) time.Duration { return align(pause, time.Since(origin)) }

func align(pause, sinceOrigin time.Duration) time.Duration {
	if pause <= 0 || sinceOrigin < 0 { // only the fake clock of a test is before the origin
		return pause
	}
	return pause - (sinceOrigin+pause)%min(pause, grid)
}

// Ticker is a time.Ticker whose first tick is aligned, see Align. So are all others, if the interval divides 250 ms or is a multiple of it.
type Ticker struct {
	C <-chan time.Time // holds one tick; a slow receiver misses the others

	mu        sync.Mutex
	timer     *time.Timer
	due       time.Time
	isStopped bool
}

// NewTicker starts a Ticker, which the caller must stop. The interval must be positive.
func NewTicker(interval time.Duration) *Ticker { return newTicker(Align(interval), interval) }

func newTicker(first, interval time.Duration) *Ticker {
	ticks := make(chan time.Time, 1)
	t := &Ticker{C: ticks, due: time.Now().Add(first)}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(first, func() { t.tick(ticks, interval) })
	return t
}

func (t *Ticker) tick(ticks chan<- time.Time, interval time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isStopped {
		return
	}
	now := time.Now()
	missed := now.Sub(t.due).Truncate(interval)
	t.due = t.due.Add(missed + interval)
	t.timer.Reset(t.due.Sub(now))
	select {
	case ticks <- now:
	default:
	}
}

// Stop ends the ticks. One that is in C stays there.
func (t *Ticker) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isStopped = true
	t.timer.Stop()
}

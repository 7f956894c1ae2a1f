package keytable

import (
	"time"

	"github.com/stead-io/stead/api"
)

// entry is what the table knows of a key. The lock of its shard guards it.
type entry struct {
	hash uint64
	used time.Duration // when the last request began

	// The token bucket lacks what rate adds until full: the generic cell rate algorithm.
	rate rate
	full time.Duration

	inProgress int32
	prepaid    int16 // requests that were redirected to a direct transfer, and have not come back
	isOwn      bool  // the key has limits of its own

	minute  int32 // of the last element of minutes
	minutes [api.KeyTrafficMinutes]counts
}

type counts struct{ requests, refused uint32 }

// advance makes the last element of minutes that of the current minute, and returns it.
func (e *entry) advance(now time.Duration) *counts {
	if passed := int(now/time.Minute) - int(e.minute); passed > 0 {
		kept := copy(e.minutes[:], e.minutes[min(passed, len(e.minutes)):])
		clear(e.minutes[kept:])
		e.minute += int32(passed)
	}
	return &e.minutes[len(e.minutes)-1]
}

func (e *entry) total(now time.Duration) (requests uint64) {
	e.advance(now)
	for _, counted := range e.minutes {
		requests += uint64(counted.requests)
	}
	return requests
}

// mustStay reports whether a limit would be lost with the entry.
func (e *entry) mustStay(now time.Duration) bool {
	return e.inProgress > 0 || e.isOwn && (e.full > now || e.total(now) > 0)
}

// worth orders the entries that may be displaced.
func (e *entry) worth(now time.Duration) uint64 {
	if e.full > now {
		return e.total(now) + 1
	}
	return e.total(now)
}

// rate is a token bucket that gains a token in each interval, and fills in period. The zero value is no limit.
type rate struct{ interval, period time.Duration }

// take takes a token. If there is none, it returns how long the next one takes.
func (e *entry) take(r rate, now time.Duration) (wait time.Duration) {
	if r != e.rate {
		e.rate, e.full = r, 0
	}
	if r.interval == 0 {
		return 0
	}
	full := max(e.full, now) + r.interval
	if wait = full - now - r.period; wait > 0 {
		return wait
	}
	e.full = full
	return 0
}

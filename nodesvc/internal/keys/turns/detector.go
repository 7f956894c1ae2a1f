package turns

import "time"

// A service may be saturated if all its requests have become slow while one key has many in progress.
const (
	// crowdMin is how many other requests of its key must be in progress for a request to be part of a crowd.
	crowdMin = 4
	// crowdGap is the pause after which a crowd is a new one, whose requests may be of another kind.
	crowdGap = time.Second
	// A request is slow if it takes slowMin, and slowFactor times as long as the fastest one of the crowd.
	slowMin    = 40 * time.Millisecond
	slowFactor = 4
	// A streak has so many slow requests of a crowd, lasts so long, and has no fast request of any key.
	streakCount = 16
	streakTime  = 100 * time.Millisecond
	// A queue grows from nothing, so its first streak has a mean latency of at most shortStreak. Requests that take longer from the
	// start are long polls, or slow by themselves. Trying a window would delay them by several times their latency.
	shortStreak = 1500 * time.Millisecond
)

// sample is a request whose response has begun.
type sample struct {
	began, ended time.Duration
	isCrowded    bool
}

func (s sample) latency() time.Duration { return s.ended - s.began }

// detector looks for a standing queue, as CoDel does (RFC 8289): by the shortest latency, which long polls and slow requests do not raise.
type detector struct {
	fastest     time.Duration // of the crowd; 0: there has been none
	lastCrowded time.Duration
	lastFast    time.Duration

	streak   period        // of all keys
	slow     int           // the crowd's requests in it
	slowTime time.Duration // their latencies
	lastSlow time.Duration
	wasShort bool // a streak has been short since the queue was last empty
}

// period counts responses from a time on.
type period struct {
	since time.Duration
	count int
}

// rate returns the responses per second.
func (p period) rate(now time.Duration) float64 { return float64(p.count) / (now - p.since).Seconds() }

func (d *detector) slowFrom() time.Duration { return max(slowMin, slowFactor*d.fastest) }

// wasOvertaken reports whether a much later request was fast. The sample has then not waited in a queue of all requests.
func (d *detector) wasOvertaken(s sample) bool { return s.began < d.lastFast-2*d.slowFrom() }

// observe returns the responses per second at the end of a streak, and otherwise 0.
func (d *detector) observe(s sample) (rate float64) {
	if s.isCrowded {
		if d.fastest == 0 || s.latency() < d.fastest || s.began-d.lastCrowded > crowdGap {
			d.fastest = max(s.latency(), 1)
		}
		d.lastCrowded = s.ended
	}
	if s.latency() < d.slowFrom() {
		d.lastFast, d.slow, d.wasShort = s.ended, 0, false
		return 0
	}
	if s.began > d.lastSlow { // the queue has been empty
		d.slow, d.wasShort = 0, false
	}
	d.streak.count++
	if d.wasOvertaken(s) || !s.isCrowded {
		return 0
	}
	if d.slow == 0 {
		d.streak, d.slowTime = period{since: s.ended}, 0
	}
	d.slow, d.slowTime, d.lastSlow = d.slow+1, d.slowTime+s.latency(), s.ended
	if d.slow < streakCount || s.ended-d.streak.since < streakTime {
		return 0
	}
	d.wasShort = d.wasShort || d.slowTime/time.Duration(d.slow) <= shortStreak
	if d.slow = 0; !d.wasShort {
		return 0
	}
	return d.streak.rate(s.ended)
}

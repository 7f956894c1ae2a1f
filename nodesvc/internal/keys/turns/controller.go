package turns

import (
	"math"
	"time"
)

const (
	// windowMin is the smallest window.
	windowMin = 2
	// The window has the requests that the service completes in windowGain times its latency without a queue, and at least in
	// windowTimeMin. So the service always has work.
	windowGain    = 2
	windowTimeMin = 20 * time.Millisecond
	// samplesMin is from how many requests that latency is measured, again after each periodsMeasured periods.
	samplesMin      = 4
	periodsMeasured = 10
	// A result that is surprise times the last one may be due to a pause, so the measurement is repeated, at most repeatsMax times.
	// Requests wait meanwhile, so one that has lasted repeatTimeMax is not.
	surprise      = 1.5
	repeatsMax    = 2
	repeatTimeMax = time.Second
	// A period lasts periodMin, and as long as periodRequests requests take one after another.
	periodMin      = 200 * time.Millisecond
	periodRequests = 8
	// collapse is the factor by which the responses in a period must fall short for the window to be too small.
	collapse = 3
	// activeTime is how long a window stays after requests have last waited for a whole period.
	activeTime = 10 * time.Second
	// After a window has proved too small, there is none for retryMin, and twice as long each time.
	retryMin = time.Second
	retryMax = time.Minute
)

// phase says what a controller is doing.
type phase uint8

const (
	open      phase = iota // there is no window
	draining               // the window is small, and the service works off its queue
	measuring              // the window is small, and requests show the latency without a queue
	limiting               // the window just keeps the service busy
)

// controller decides how many requests the service may have: the window. From outside, a queue looks the same as a service that is slow
// but concurrent. So the controller tries: it keeps a window only while the service completes as many requests with it. The size follows
// from Little's law, as in BBR. It is pure: callers pass the time.
type controller struct {
	detector
	phase  phase
	window int

	capacity float64       // responses per second
	unloaded time.Duration // latency without a queue

	narrowed time.Duration // when draining began
	measured period        // the samples since measuring began
	total    time.Duration // their latencies
	repeats  int

	current   period // in which requests have been waiting
	periods   int    // since measuring ended
	confirmed time.Duration
	collapses int // periods in a row

	wasRight bool // a measurement has succeeded since the last failure
	failures int
	retry    time.Duration
}

// observe takes a response into account. hasNeighbours says whether several keys have had requests lately.
func (c *controller) observe(s sample, hasNeighbours bool) {
	if c.phase == open {
		if rate := c.detector.observe(s); rate > 0 && hasNeighbours && s.ended >= c.retry {
			c.capacity, c.unloaded, c.confirmed = rate, c.fastest, s.ended
			c.narrow(s.ended)
		}
		return
	}
	isFast, isNew := s.latency() < c.slowFrom(), s.began >= c.narrowed
	if c.lastCrowded = max(c.lastCrowded, s.began); isFast {
		c.lastFast = s.ended
	}
	if isNew || !c.wasOvertaken(s) { // the others are long polls, which end whatever the window
		c.current.count++
	}
	switch {
	case c.phase == draining && isNew && (s.isCrowded || isFast):
		c.phase, c.measured, c.total, c.repeats = measuring, period{since: s.ended}, 0, 0
	case c.phase == measuring && s.began >= c.measured.since && s.isCrowded:
		c.total += s.latency()
		if c.measured.count++; c.measured.count >= max(samplesMin, c.window) {
			c.endMeasurement(s.ended)
		}
	}
}

func (c *controller) endMeasurement(now time.Duration) {
	mean := c.total / time.Duration(c.measured.count)
	change, lasted := float64(mean)/float64(c.unloaded), now-c.measured.since
	c.measured, c.total, c.current = period{since: now}, 0, period{since: now}
	if c.repeats++; change > surprise && c.repeats <= repeatsMax && lasted < repeatTimeMax {
		return
	}
	c.phase, c.unloaded, c.wasRight, c.periods = limiting, max(mean, 1), true, 0
	if change > surprise || change < 1/surprise { // it has not settled
		c.periods = periodsMeasured - 1
	}
	c.resize()
}

// advance lets time pass. isWaiting says whether a request has been waiting since the last call.
func (c *controller) advance(now time.Duration, isWaiting, hasNeighbours bool) {
	switch {
	case c.phase == open:
	case !hasNeighbours || now-c.confirmed > activeTime+c.periodLength():
		c.phase = open
	case !isWaiting || now-c.current.since > 2*c.periodLength(): // or this process has not run
		c.current = period{since: now}
	case now-c.current.since >= c.periodLength():
		c.endPeriod(now)
	}
}

func (c *controller) periodLength() time.Duration {
	return max(periodMin, periodRequests*c.unloaded, time.Duration(periodRequests/c.capacity*float64(time.Second)))
}

func (c *controller) endPeriod(now time.Duration) {
	rate := c.current.rate(now)
	c.current, c.confirmed = period{since: now}, now
	if c.collapses++; rate >= c.capacity/collapse {
		c.collapses = 0
	}
	switch {
	case c.collapses > 1 || c.collapses == 1 && !c.wasRight: // one may be a pause of a saturated service
		c.giveUp(now)
	case c.collapses == 0 && c.phase == limiting:
		c.capacity = (c.capacity + rate) / 2
		c.resize()
		if c.periods++; c.periods == periodsMeasured {
			c.failures = 0
			c.narrow(now)
		}
	}
}

// narrow sets a window with which no queue is expected: half of what the service can work on.
func (c *controller) narrow(now time.Duration) {
	c.phase, c.narrowed, c.current = draining, now, period{since: now}
	c.window = c.requestsIn(c.unloaded / 2)
}

func (c *controller) resize() { c.window = c.requestsIn(max(windowGain*c.unloaded, windowTimeMin)) }

func (c *controller) requestsIn(d time.Duration) int {
	return max(windowMin, int(math.Ceil(c.capacity*d.Seconds())))
}

// giveUp removes a window that has cost throughput. Unless that may be a pause of a saturated service, its latency counts as normal.
func (c *controller) giveUp(now time.Duration) {
	if !c.wasRight {
		c.detector = detector{}
	}
	c.phase, c.wasRight, c.retry = open, false, now+min(retryMin<<min(c.failures, 10), retryMax)
	c.collapses = 0
	c.failures++
}

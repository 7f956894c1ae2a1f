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

	current   period // in which requests have been waiting
	periods   int    // since measuring ended
	confirmed time.Duration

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
	if c.lastCrowded = max(c.lastCrowded, s.began); c.phase == draining || s.began >= c.narrowed { // older ones that outlast the queue are polls
		c.current.count++
	}
	switch {
	case c.phase == draining && s.began >= c.narrowed && (s.isCrowded || s.latency() < c.slowFrom()):
		c.phase, c.measured, c.total, c.current = measuring, period{since: s.ended}, 0, period{since: s.ended}
	case c.phase == measuring && s.began >= c.measured.since && s.isCrowded:
		c.total += s.latency()
		if c.measured.count++; c.measured.count >= max(samplesMin, c.window) {
			c.phase, c.unloaded, c.wasRight = limiting, c.total/time.Duration(c.measured.count), true
			c.periods, c.current = 0, period{since: s.ended}
			c.resize()
		}
	}
}

// advance lets time pass. isWaiting says whether a request has been waiting since the last call.
func (c *controller) advance(now time.Duration, isWaiting, hasNeighbours bool) {
	switch {
	case c.phase == open:
	case !hasNeighbours || now-c.confirmed > activeTime+c.periodLength():
		c.phase = open
	case !isWaiting:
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
	switch hasCollapsed := rate < c.capacity/collapse; {
	case hasCollapsed && c.phase == limiting: // the service may only have paused
		c.narrow(now)
	case hasCollapsed:
		c.giveUp(now)
	case c.phase == limiting:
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
	c.failures++
}

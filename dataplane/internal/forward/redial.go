package forward

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/internal/http/upstream"
)

const (
	// DialTimeout is how long the proxy keeps dialling a node that is up according to the ring, with growing delays. It is
	// longer than it takes to promote a replica (about 2 s), so that requests that arrive in the meantime reach that one.
	DialTimeout  = nodehealth.BreakerTimeout
	DialDelayMin = 10 * time.Millisecond
	DialDelayMax = 200 * time.Millisecond
)

// sender is a request or a TCP connection on its way to a node.
type sender interface {
	// reroute finds the destination again, by the current ring.
	reroute() *api.Problem
	// bodyLost reports whether some of the client's bytes cannot be sent again.
	bodyLost() bool
}

// redial decides where a request or a TCP connection goes after its node has accepted no connection. A retry method that returns nil has
// set the next destination.
type redial struct {
	to       *destination
	sender   sender
	deadline *time.Time // for finding a node; the sender may move it

	dialUntil   time.Time // zero before the first failed dial
	dialDelay   time.Duration
	failedDials int             // includes those that a circuit breaker prevented
	target      upstream.Target // of the last attempt
	isProbe     bool            // the target's circuit breaker is open, and let this request through as its probe
}

// allowed reports whether the target's circuit breaker lets the request through. Once it has, it is not consulted again for
// the same target: other requests may have opened it in the meantime.
func (r *redial) allowed(to upstream.Target) bool {
	if to == r.target {
		return true
	}
	var allowed bool
	allowed, r.isProbe = r.to.handler.Health.Breakers.Allow(to)
	if allowed {
		r.target = to
	}
	return allowed
}

// retryBreakerOpen is called when the circuit breaker does not let the request through to its node. A request without a key
// is routed to another node, and so is one for a cache. All others fail.
func (r *redial) retryBreakerOpen() *api.Problem {
	if r.to.cache.tier != nil {
		return r.retryNextCache()
	}
	if r.leaveNode() {
		return r.sender.reroute()
	}
	r.to.handler.metrics.breakerOpen.Add(1)
	return api.NewProblem(api.CodeOwnerDown, "node %s has accepted no connections recently; the proxy keeps trying it", r.to.node.ID)
}

// retryConnect waits a moment and routes the request again, possibly by a newer ring.
func (r *redial) retryConnect() *api.Problem {
	if r.to.cache.tier != nil {
		return r.retryNextCache()
	}
	if r.sender.bodyLost() { // sent to a wrong node
		return r.to.ownerDown()
	}
	otherNode := r.leaveNode()
	if !otherNode && (r.isProbe || !r.awaitNode()) {
		return r.to.ownerDown()
	}
	return r.sender.reroute()
}

// leaveNode counts a failed dial, and reports whether another node can get the request: it has neither a key nor a session.
func (r *redial) leaveNode() bool {
	r.failedDials++
	session := &r.to.session
	isFree := r.to.headers.Key == nil && session.pinned == nil
	if isFree && session.table != nil {
		session.failed = append(session.failed, r.to.node.ID)
	}
	return isFree && r.failedDials < len(r.to.ring.Up)
}

// awaitNode waits a little longer each time, or until there is a newer ring. It returns false after DialTimeout.
func (r *redial) awaitNode() bool {
	now := time.Now()
	if r.dialUntil.IsZero() {
		r.dialUntil, r.dialDelay = now.Add(DialTimeout), DialDelayMin
	}
	delay := r.dialDelay
	r.dialDelay = min(2*delay, DialDelayMax)
	return now.Add(delay).Before(r.dialUntil) && r.waitForRing(delay)
}

// waitForRing waits until there is a newer ring, but at most for delay. It returns false if the request's deadline has
// passed or the proxy is being stopped.
func (r *redial) waitForRing(delay time.Duration) bool {
	return r.wait(delay, r.to.ring.Superseded)
}

// wait waits for delay, or until event. It returns false if the request's deadline has passed or the proxy is being stopped.
func (r *redial) wait(delay time.Duration, event <-chan struct{}) bool {
	left := time.Until(*r.deadline)
	if left <= 0 {
		return false
	}
	timer := time.NewTimer(min(delay, left))
	defer timer.Stop()
	select {
	case <-timer.C:
		return time.Now().Before(*r.deadline)
	case <-event:
		return true
	case <-r.to.handler.aborted:
		return false
	}
}

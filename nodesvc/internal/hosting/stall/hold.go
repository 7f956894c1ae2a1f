package stall

import (
	"context"
	"net/http"
	"time"
)

const (
	// queuedMin is how many later requests a program must have for a hold to be of use.
	queuedMin = 16
	// trialsPerTimeout is how many requests pass a hold in the time that one takes to time out.
	trialsPerTimeout = 4
	// routesMax is how many routes get a trial of their own.
	routesMax = 32
	// timeoutMax is the longest timeout that begins a hold. Longer ones are those of long polls.
	timeoutMax = 2 * time.Minute
)

// hold keeps requests from a program that has accepted more than it can serve in time. Each of them would only add to its queue. A few
// pass as trials, and the first response ends the hold.
type hold struct {
	timeout    time.Duration // of the request that has begun the hold
	timedOutAt time.Time     // of the last request
	tried      map[route]bool
	triedAt    time.Time
	ended      chan struct{}
}

// route gives each kind of request its own trial, so that a write does not wait for the long polls that it would end.
type route struct{ method, path string }

// holdIfBehind begins a hold if a request has timed out in a queue: late in its wait, the program still responded to earlier requests, and
// it has responded to none of the later ones.
func (w *Watch) holdIfBehind(t *Ticket) {
	waited := time.Since(t.arrived)
	if waited > timeoutMax {
		return
	}
	isOvertaken := w.answered > t.number
	wasWorking := time.Since(w.answeredAt) < waited/2
	hasQueue := w.entered-t.number >= queuedMin
	if w.hold == nil && wasWorking && hasQueue && !isOvertaken {
		w.hold = &hold{timeout: waited, tried: make(map[route]bool), ended: make(chan struct{})}
	}
	if w.hold != nil {
		w.hold.timedOutAt = time.Now()
	}
}

func (w *Watch) endHold() {
	if w.hold != nil {
		close(w.hold.ended)
		w.hold = nil
	}
}

// awaitHold reports whether a request may go on. It unlocks the Watch while it waits.
func (w *Watch) awaitHold(running context.Context, r *http.Request) bool {
	h := w.hold
	if time.Since(h.timedOutAt) > 2*h.timeout { // without trials, the program may have caught up unnoticed
		w.endHold()
		return true
	}
	deadline, isKnown := w.config.Deadline(r)
	isLongRunning := !isKnown || time.Until(deadline) > 2*h.timeout
	if isLongRunning || h.beginTrial(route{r.Method, r.URL.Path}) {
		return true
	}
	w.mu.Unlock()
	defer w.mu.Lock()
	ctx, cancel := context.WithDeadline(r.Context(), deadline)
	defer cancel()
	select {
	case <-h.ended:
	case <-ctx.Done():
	case <-running.Done():
	}
	return ctx.Err() == nil && running.Err() == nil
}

// beginTrial lets the first request of each route pass, and any request when a trial is due.
func (h *hold) beginTrial(of route) bool {
	if !h.tried[of] && len(h.tried) < routesMax {
		h.tried[of] = true
	} else if time.Since(h.triedAt) < h.timeout/trialsPerTimeout {
		return false
	}
	h.triedAt = time.Now()
	return true
}

// Package suspects knows which keys are in progress in a service, so that a sidecar can name them when the service dies or freezes. It
// lets the keys that are suspects run one at a time.
//
// It does not notice failures, and blames no key: the sidecar and the control plane do that.
//
// Invariant: a request that has no response counts as in progress until the service has passed a health check that began after the
// request's end. A service breaks its connections before its end is known, and clients give up before a freeze is.
package suspects

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// unansweredMax is how many requests without a response are kept between two health checks.
	unansweredMax = 4096
	// answeredKept is how many of the last requests with a response are kept.
	answeredKept = 32
)

// Restrictions says which keys are restricted. *limits.Restrictions implements it.
type Restrictions interface {
	IsSuspect(key []byte) bool
	CheckSuspended(key []byte) *api.Problem
}

// Tracker has the requests that a service is working on. Its methods are safe for concurrent use.
type Tracker struct {
	restrictions Restrictions
	turns        turns
	broke        chan struct{}

	mu         sync.Mutex
	open       map[*Call]struct{}
	unanswered []Call
	answered   [answeredKept]Call // a ring; next is the oldest
	next       int
	lastLife   time.Time // when the service last responded
}

// Call is a request in the service. Its memory can be used again after End.
type Call struct {
	key          []byte
	began, ended time.Time
	outcome      Outcome
	endTurn      func() // nil: the key is no suspect
}

// Outcome says how a call has ended.
type Outcome uint8

// The outcomes of a call.
const (
	NotSent     Outcome = iota // the service has not got the request
	Answered                   // the service has responded
	ServerError                // it has responded with a status of 500 or more
	Abandoned                  // the client has gone; the service may still work on the request
	Broken                     // the service has closed the connection
)

// New returns a Tracker.
func New(restrictions Restrictions) *Tracker {
	return &Tracker{restrictions: restrictions, broke: make(chan struct{}, 1), open: make(map[*Call]struct{})}
}

// Begin is called before a request is sent to the service. For a suspect it waits until the key has its turn. If it returns nil, the
// caller calls End. Errors are of type *api.Problem.
func (t *Tracker) Begin(ctx context.Context, call *Call, key []byte) error {
	var endTurn func()
	if t.restrictions.IsSuspect(key) {
		if endTurn = t.turns.await(ctx, string(key)); endTurn == nil {
			return api.NewProblem(api.CodeOwnerTimeout, "the request ended while other suspects of a failure of the service were in progress; the service did not get it")
		}
	}
	if problem := t.restrictions.CheckSuspended(key); problem != nil { // since the guard has looked
		if endTurn != nil {
			endTurn()
		}
		return problem
	}
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	*call = Call{key: append(call.key[:0], key...), began: now, endTurn: endTurn}
	t.open[call] = struct{}{}
	return nil
}

// End ends a call. It does nothing if the call is not in progress.
func (t *Tracker) End(call *Call, outcome Outcome) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, isOpen := t.open[call]; !isOpen {
		return
	}
	delete(t.open, call)
	call.ended, call.outcome = now, outcome
	switch {
	case outcome == Answered || outcome == ServerError:
		kept := &t.answered[t.next]
		*kept = Call{key: append(kept.key[:0], call.key...), began: call.began, ended: now, outcome: outcome}
		t.next, t.lastLife = (t.next+1)%answeredKept, now
	case outcome != NotSent && len(t.unanswered) < unansweredMax:
		t.unanswered = append(t.unanswered, *call)
		call.key, call.endTurn = nil, nil // the next suspect must not begin in a service that may have failed
	}
	call.leaveTurn()
	if outcome == Broken {
		select {
		case t.broke <- struct{}{}:
		default:
		}
	}
}

func (c *Call) leaveTurn() {
	if c.endTurn != nil {
		c.endTurn()
	}
}

// Broke returns a channel that has an element after a call has ended as Broken.
func (t *Tracker) Broke() <-chan struct{} { return t.broke }

// Alive says that the service has passed a health check that began at the given time.
func (t *Tracker) Alive(began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastLife = time.Now()
	t.unanswered = slices.DeleteFunc(t.unanswered, func(call Call) bool {
		if !call.ended.Before(began) {
			return false
		}
		call.leaveTurn()
		return true
	})
}

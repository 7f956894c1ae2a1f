package nodesvc

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/wire"
	"github.com/stead-io/stead/nodesvc/internal/keytable"
	"github.com/stead-io/stead/nodesvc/internal/loadmeter"
	"github.com/stead-io/stead/nodesvc/internal/turns"
)

const (
	// turnWaitMax is how long a request waits for its turn, unless its proxy stops waiting earlier.
	turnWaitMax = 30 * time.Second
	// operatorRetryAfter is the Retry-After of a key that is full, or that an operator has suspended: neither ends by itself.
	operatorRetryAfter = time.Minute
)

// keyLimiter counts the requests of each key, enforces its limits, and lets keys take turns.
type keyLimiter struct {
	table        *keytable.Table
	turns        *turns.Scheduler
	meter        *loadmeter.Meter
	restrictions *restrictions
	sizes        Keyed // nil: the service does not know them

	overRate, overConcurrency, overBytes, overWait, suspended atomic.Uint64
}

func newKeyLimiter(restrictions *restrictions, service Service) *keyLimiter {
	table := keytable.New(time.Now())
	sizes, _ := service.(Keyed)
	return &keyLimiter{table: table, turns: turns.New(table.Origin()), meter: loadmeter.New(time.Now()), restrictions: restrictions, sizes: sizes}
}

func (l *keyLimiter) now() time.Duration { return time.Since(l.table.Origin()) }

// requests returns how many requests this node has got for a key in the last api.KeyTrafficMinutes. It is cheap enough for a listing.
func (l *keyLimiter) requests(key []byte) uint64 { return l.table.Requests(key, l.now()) }

// minutes returns the requests of a key by minute.
func (l *keyLimiter) minutes(key []byte) []api.KeyMinute { return l.table.Minutes(key, l.now()) }

// forget is for a key that was deleted.
func (l *keyLimiter) forget(key []byte) { l.table.Forget(key) }

// enforcement returns what a heartbeat says about the limits.
func (l *keyLimiter) enforcement() api.Enforcement {
	if l.sizes == nil {
		return api.EnforcesRequests
	}
	return api.EnforcesAll
}

// check refuses a request whose key is suspended, or is too large for it, and counts that.
func (l *keyLimiter) check(r *http.Request, route Route) *api.Problem {
	problem := l.restrictions.checkSuspended(route.Key)
	if problem != nil {
		l.suspended.Add(1)
	} else if problem = l.checkSize(r, route); problem == nil {
		return nil
	}
	l.table.Refuse(route.Key, l.now())
	return problem
}

func (l *keyLimiter) checkSize(r *http.Request, route Route) *api.Problem {
	if l.sizes == nil || wire.IsSafeMethod(r.Method) || r.Method == http.MethodDelete {
		return nil
	}
	limit := l.restrictions.ruleOf(route.Key).Bytes
	if limit == 0 {
		return nil
	}
	switch state, err := l.sizes.Key(route.Slot, route.Key); {
	case errors.Is(err, fs.ErrNotExist) || err == nil && state.Bytes < limit:
		return nil
	case err != nil:
		return api.NewProblem(api.CodeStorageFailed, "cannot compare the key's size with its limit: %v", err)
	default:
		l.overBytes.Add(1)
		problem := api.NewProblem(api.CodeKeyFull, "the key has %d bytes, and its limit is %d", state.Bytes, limit)
		problem.RetryAfter = operatorRetryAfter
		return problem.WithNext("delete some of its state, or have an operator raise the limit: stead keys limit KEY --bytes SIZE")
	}
}

// admission is a request that is in progress for its key, until its response begins. The zero value is one that is not limited.
type admission struct {
	limiter  *keyLimiter // nil: it has ended
	pass     keytable.Pass
	ticket   turns.Ticket
	mustWait bool // for its turn
	slot     api.Slot
	began    time.Duration // when the service got it
}

// admit counts a request, and refuses it if it exceeds its key's rate or concurrency. Otherwise the caller must end the admission.
func (l *keyLimiter) admit(r *http.Request, route Route, isDirect bool) (admission, *api.Problem) {
	rule, now := l.restrictions.ruleOf(route.Key), l.now()
	pass, refusal := l.table.Begin(route.Key, rule, isDirect, now)
	switch {
	case refusal.Concurrency:
		l.overConcurrency.Add(1)
		return admission{}, api.NewProblem(api.CodeConcurrencyLimited, "the key's limit of requests in progress is %d", rule.Concurrency)
	case refusal.Wait > 0:
		l.overRate.Add(1)
		problem := api.NewProblem(api.CodeRateLimited, "the key's limit of requests is %s", rule.Rate)
		problem.RetryAfter = refusal.Wait
		return admission{}, problem
	}
	ticket, mustWait := l.turns.Enter(route.Hash, wire.IsSafeMethod(r.Method), now)
	return admission{limiter: l, pass: pass, ticket: ticket, mustWait: mustWait, slot: route.Slot, began: now}, nil
}

// awaitTurn waits for at most the given time. If it returns a problem, the admission has ended.
func (a *admission) awaitTurn(ctx context.Context, wait time.Duration) *api.Problem {
	bounded, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if a.limiter.turns.Await(bounded, a.ticket) {
		a.began = a.limiter.now()
		return nil
	}
	if ctx.Err() == nil {
		a.limiter.overWait.Add(1)
	}
	a.end(keytable.Refused, false)
	return api.NewProblem(api.CodeKeyBusy, "the service is saturated, and the request has waited too long behind others of its key")
}

// end ends the admission, unless it has ended. isAnswered says that the response is the service's.
func (a *admission) end(outcome keytable.Outcome, isAnswered bool) {
	if l := a.limiter; l != nil {
		now := l.now()
		a.limiter = nil
		l.turns.Leave(a.ticket, isAnswered, a.pass.End(outcome), now)
		if outcome == keytable.Served {
			l.meter.Count(a.slot, a.began, now)
		}
	}
}

// LimitStats counts the requests that a node has refused because of their keys, and those that wait for their turn.
type LimitStats struct {
	Rate, Concurrency, Bytes, Suspended uint64 // refused by each limit
	Busy                                uint64 // refused after waiting too long for their turn
	Saturated                           bool   // keys take turns
	Waiting                             int
	Waited                              uint64
}

func (l *keyLimiter) stats() LimitStats {
	stats := LimitStats{
		Rate: l.overRate.Load(), Concurrency: l.overConcurrency.Load(), Bytes: l.overBytes.Load(), Suspended: l.suspended.Load(), Busy: l.overWait.Load(),
	}
	stats.Saturated, stats.Waiting, stats.Waited = l.turns.Stats()
	return stats
}

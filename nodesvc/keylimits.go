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
	"github.com/stead-io/stead/nodesvc/alarms"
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
func (n *Node) enforcement() api.Enforcement {
	switch {
	case n.limiter.sizes == nil:
		return api.EnforcesRequests
	case n.config.kind().RunsPrograms():
		return api.EnforcesPrograms
	}
	return api.EnforcesAll
}

// LimitsOf returns the limits that hold for a key.
func (n *Node) LimitsOf(key []byte) api.Limits { return n.restrictions.ruleOf(key).Limits }

// check refuses a request whose key is suspended, or is too large for it, and counts that.
func (l *keyLimiter) check(r *http.Request, route Route) *api.Problem {
	problem := l.restrictions.checkSuspended(route.Key)
	if problem != nil {
		l.suspended.Add(1)
	} else if mayStore(r) {
		problem = l.checkSize(route.Slot, route.Key, nil)
	}
	if problem != nil {
		l.table.Refuse(route.Key, l.now())
	}
	return problem
}

// mayStore reports whether a request's method is meant to store something.
func mayStore(r *http.Request) bool {
	return !wire.IsSafeMethod(r.Method) && r.Method != http.MethodDelete
}

// CheckFull returns the problem key_full if a key's state has reached its limit, and otherwise nil. The guard refuses the writes of such
// a key. A service that also stores something for reads, such as sessions, calls CheckFull before it does.
func (n *Node) CheckFull(slot api.Slot, key []byte) *api.Problem {
	return n.limiter.checkSize(slot, key, nil)
}

// checkSize refuses a key that has reached its limit, together with its alarms if there is a store of them.
func (l *keyLimiter) checkSize(slot api.Slot, key []byte, stored *alarms.Store) *api.Problem {
	limit := l.restrictions.ruleOf(key).Bytes
	if l.sizes == nil || limit == 0 {
		return nil
	}
	state, err := l.sizes.Key(slot, key)
	if errors.Is(err, fs.ErrNotExist) {
		state.Bytes, err = 0, nil
	}
	size := state.Bytes
	if err == nil && stored != nil {
		size, err = stored.BytesOf(slot, key, limit-size)
		size += state.Bytes
	}
	switch {
	case err != nil:
		return api.NewProblem(api.CodeStorageFailed, "cannot compare the key's size with its limit: %v", err)
	case size < limit:
		return nil
	default:
		l.overBytes.Add(1)
		problem := api.NewProblem(api.CodeKeyFull, "the key has %d bytes, and its limit is %d", size, limit)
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

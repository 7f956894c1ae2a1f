// Package limits enforces the limits and suspensions of keys on a node.
//
// Restrictions are what the control plane has last said, and a Source keeps them current. A Limiter counts the requests of each key,
// refuses those that exceed a limit, and lets keys take turns. The package decides nothing about slots: the guard calls it for requests
// that the node may serve.
//
// The invariant: a request within its limits allocates nothing here, unless it is an upload.
package limits

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/nodesvc/internal/keys/keytable"
	"github.com/stead-io/stead/nodesvc/internal/keys/turns"
	"github.com/stead-io/stead/nodesvc/internal/node/loadmeter"
)

// operatorRetryAfter is the Retry-After of a key that is full, or that an operator has suspended: neither ends by itself.
const operatorRetryAfter = time.Minute

// Limiter counts the requests of each key, enforces its limits, and lets keys take turns.
type Limiter struct {
	// Meter has the load of each slot.
	Meter *loadmeter.Meter

	table        *keytable.Table
	turns        *turns.Scheduler
	restrictions *Restrictions
	sizeOf       func(api.Slot, []byte) (int64, error)
	uploads      uploads
	onFull       atomic.Pointer[func(key []byte, problem *api.Problem)]

	overRate, overConcurrency, overBytes, overWait, suspended atomic.Uint64
}

// NewLimiter returns a Limiter. sizeOf returns the bytes of a key's state, or fs.ErrNotExist. It is nil if the service does not know them.
func NewLimiter(restrictions *Restrictions, sizeOf func(api.Slot, []byte) (int64, error)) *Limiter {
	table := keytable.New(time.Now())
	return &Limiter{table: table, turns: turns.New(table.Origin()), Meter: loadmeter.New(time.Now()), restrictions: restrictions, sizeOf: sizeOf}
}

func (l *Limiter) now() time.Duration { return time.Since(l.table.Origin()) }

// Requests returns how many requests this node has got for a key in the last api.KeyTrafficMinutes. It is cheap enough for a listing.
func (l *Limiter) Requests(key []byte) uint64 { return l.table.Requests(key, l.now()) }

// Minutes returns the requests of a key by minute.
func (l *Limiter) Minutes(key []byte) []api.KeyMinute { return l.table.Minutes(key, l.now()) }

// Forget drops the counts of a key that was deleted.
func (l *Limiter) Forget(key []byte) { l.table.Forget(key) }

// Check refuses a request whose key is suspended, or is too large for it, and counts that.
func (l *Limiter) Check(r *http.Request, slot api.Slot, key []byte) *api.Problem {
	problem := l.restrictions.CheckSuspended(key)
	if problem != nil {
		l.suspended.Add(1)
	} else if MayStore(r) {
		problem = l.CheckSize(slot, key, nil)
	}
	if problem != nil {
		l.table.Refuse(key, l.now())
	}
	return problem
}

// Admission is a request that is in progress for its key, until its response begins. The zero value is one that is not limited.
type Admission struct {
	limiter  *Limiter // nil: it has ended
	pass     keytable.Pass
	ticket   turns.Ticket
	MustWait bool // for its turn
	slot     api.Slot
	began    time.Duration // when the service got it
}

// Admit counts a request, and refuses it if it exceeds its key's rate or concurrency. Otherwise the caller must end the admission.
func (l *Limiter) Admit(r *http.Request, slot api.Slot, key []byte, hash uint64, isDirect bool) (Admission, *api.Problem) {
	rule, now := l.restrictions.RuleOf(key), l.now()
	pass, refusal := l.table.Begin(key, rule, isDirect, now)
	switch {
	case refusal.Concurrency:
		l.overConcurrency.Add(1)
		return Admission{}, api.NewProblem(api.CodeConcurrencyLimited, "the key's limit of requests in progress is %d", rule.Concurrency)
	case refusal.Wait > 0:
		l.overRate.Add(1)
		problem := api.NewProblem(api.CodeRateLimited, "the key's limit of requests is %s", rule.Rate)
		problem.RetryAfter = refusal.Wait
		return Admission{}, problem
	}
	ticket, mustWait := l.turns.Enter(hash, wire.IsSafeMethod(r.Method), now)
	return Admission{limiter: l, pass: pass, ticket: ticket, MustWait: mustWait, slot: slot, began: now}, nil
}

// End ends the admission, unless it has ended. isAnswered says that the response is the service's.
func (a *Admission) End(outcome keytable.Outcome, isAnswered bool) {
	if l := a.limiter; l != nil {
		now := l.now()
		a.limiter = nil
		l.turns.Leave(a.ticket, isAnswered, a.pass.End(outcome), now)
		if outcome == keytable.Served {
			l.Meter.Count(a.slot, a.began, now)
		}
	}
}

// Stats counts the requests that a node has refused because of their keys, and those that wait for their turn.
type Stats struct {
	Rate, Concurrency, Bytes, Suspended uint64 // refused by each limit
	Busy                                uint64 // refused after waiting too long for their turn
	Saturated                           bool   // keys take turns
	Waiting                             int
	Waited                              uint64
}

// Stats returns the counts since the node has started.
func (l *Limiter) Stats() Stats {
	stats := Stats{
		Rate: l.overRate.Load(), Concurrency: l.overConcurrency.Load(), Bytes: l.overBytes.Load(), Suspended: l.suspended.Load(), Busy: l.overWait.Load(),
	}
	stats.Saturated, stats.Waiting, stats.Waited = l.turns.Stats()
	return stats
}

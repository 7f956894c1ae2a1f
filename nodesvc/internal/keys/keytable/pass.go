package keytable

import (
	"time"

	"github.com/stead-io/stead/api"
)

// prepaidMax is how many direct transfers of a key can be outstanding without being counted twice.
const prepaidMax = 1024

// Rule has the limits of a key. The zero value has none.
type Rule struct {
	api.Limits  // that hold
	HasOwnBytes bool
	rate        rate
	isOwn       bool
}

// NewRule returns the rule for a key's own limits and the default.
func NewRule(own, defaults api.Limits) Rule {
	rule := Rule{Limits: own.Or(defaults), HasOwnBytes: own.Bytes != 0, isOwn: own != api.Limits{}}
	if count, per := rule.Rate.Parse(); count > 0 {
		rule.rate = rate{interval: per / time.Duration(count), period: per}
	}
	return rule
}

// Refusal says which limit a request exceeds. The zero value is none.
type Refusal struct {
	Concurrency bool
	Wait        time.Duration // until the rate allows a request
}

// Pass is a request in progress. One goroutine at a time uses it.
type Pass struct {
	shard *shard
	entry *entry // nil: the request has ended, or was refused
}

// Begin counts a request, and admits it if it is within the rule. The caller must then call End. isDirect says that the request follows
// the redirect to a direct transfer.
func (t *Table) Begin(key []byte, rule *Rule, isDirect bool, now time.Duration) (pass Pass, refusal Refusal) {
	s, hash := t.lock(key)
	defer s.mu.Unlock()
	e := s.entryOf(hash, now)
	e.used, e.isOwn = now, rule.isOwn
	switch {
	case rule.Concurrency > 0 && int64(e.inProgress) >= rule.Concurrency:
		refusal.Concurrency = true
	case isDirect && e.prepaid > 0:
		e.prepaid--
		e.inProgress++
		return Pass{s, e}, refusal
	default:
		refusal.Wait = e.take(rule.rate, now)
	}
	counted := e.advance(now)
	counted.requests++
	if refusal != (Refusal{}) {
		counted.refused++
		return Pass{}, refusal
	}
	e.inProgress++
	return Pass{s, e}, refusal
}

// Refuse counts a request that the caller has refused without Begin.
func (t *Table) Refuse(key []byte, now time.Duration) {
	s, hash := t.lock(key)
	defer s.mu.Unlock()
	counted := s.entryOf(hash, now).advance(now)
	counted.requests++
	counted.refused++
}

// Outcome says what has become of an admitted request.
type Outcome uint8

// The outcomes of a request.
const (
	Served   Outcome = iota
	Refused          // by another limit
	Repeated         // it has had no effect, and is sent again: only then does it count
	Direct           // it comes again as a direct transfer, which does not count
)

// End ends the request, and returns how many others of its key are in progress. Further calls do nothing.
func (p *Pass) End(outcome Outcome) (others int) {
	e := p.entry
	if e == nil {
		return 0
	}
	p.entry = nil
	p.shard.mu.Lock()
	defer p.shard.mu.Unlock()
	switch outcome {
	case Refused:
		e.minutes[len(e.minutes)-1].refused++
	case Repeated:
		e.full -= e.rate.interval
		for i := len(e.minutes) - 1; i >= 0; i-- {
			if counted := &e.minutes[i]; counted.requests > counted.refused {
				counted.requests--
				break
			}
		}
	case Direct:
		e.prepaid = min(e.prepaid+1, prepaidMax)
	}
	e.inProgress--
	return int(e.inProgress)
}

package suspects

import (
	"cmp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// aftermath is how long after a response a crash may still be the result of its request.
	aftermath = time.Second
	// overtakeTime is how much later than a health check a request may be sent, and still reach the service before it.
	overtakeTime = 100 * time.Millisecond
)

// Died returns the report about a service that has ended. It has no keys if none can be the cause. The tracker forgets all calls.
//
// A service may also crash just after a response. So a crash includes the keys that have just got a server error or, if there are no
// others, any response.
func (t *Tracker) Died(failure api.ServiceFailure) api.SuspectReport {
	t.mu.Lock()
	defer t.mu.Unlock()
	var answered []Call
	if failure == api.ServiceCrashed {
		answered = t.answeredSince(time.Now().Add(-aftermath))
	}
	calls := t.take()
	slices.SortFunc(calls, latestFirst)
	for _, call := range answered {
		if call.outcome == ServerError {
			calls = append(calls, call)
		}
	}
	return reportOf(failure, calls, answered)
}

// Froze returns the report about a service that has left health checks without a response. The first of them began at first, the
// last one at last. The report has the requests that were sent before the freeze, or else those with the service's last responses. It
// has no keys if the service is only slow: it has responded during the last check. Otherwise the tracker forgets all calls.
func (t *Tracker) Froze(first, last time.Time) api.SuspectReport {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lastLife.After(last) {
		return api.SuspectReport{}
	}
	if t.lastLife.After(first) {
		first = t.lastLife
	}
	answered := t.answeredSince(t.lastLife.Add(-overtakeTime))
	calls := slices.DeleteFunc(t.take(), func(call Call) bool { return call.began.Sub(first) > overtakeTime })
	slices.SortFunc(calls, func(a, b Call) int { return cmp.Compare(a.began.Sub(t.lastLife).Abs(), b.began.Sub(t.lastLife).Abs()) })
	return reportOf(api.ServiceFroze, calls, answered)
}

// Forget forgets all calls: the service has ended because it was told to.
func (t *Tracker) Forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.take()
}

// answeredSince returns the calls that have got a response since a time, the latest first. The tracker is locked.
func (t *Tracker) answeredSince(since time.Time) (calls []Call) {
	for _, call := range t.answered {
		if call.ended.After(since) {
			calls = append(calls, call)
		}
	}
	slices.SortFunc(calls, latestFirst)
	return calls
}

func latestFirst(a, b Call) int { return b.began.Compare(a.began) }

// take returns the calls in progress and forgets them, so that a failure is reported once. The tracker is locked.
func (t *Tracker) take() []Call {
	calls := t.unanswered
	for call := range t.open {
		calls = append(calls, *call)
		call.key = nil
	}
	for _, call := range calls {
		call.leaveTurn()
	}
	clear(t.open)
	t.unanswered, t.answered = nil, [answeredKept]Call{}
	return calls
}

// reportOf names the keys in progress. If there are none, it names those with a response, which proves less.
func reportOf(failure api.ServiceFailure, inProgress, answered []Call) api.SuspectReport {
	if len(inProgress) == 0 {
		return api.SuspectReport{Failure: api.ServiceUnclear, Keys: keysOf(answered)}
	}
	return api.SuspectReport{Failure: failure, Keys: keysOf(inProgress)}
}

// keysOf returns the first keys of the calls that fit into a report, each once.
func keysOf(calls []Call) (keys []string) {
	for _, call := range calls {
		if key := api.EncodeKey(call.key); !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
		if len(keys) == api.SuspectsMax {
			break
		}
	}
	return keys
}

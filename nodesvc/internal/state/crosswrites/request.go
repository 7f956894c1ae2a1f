package crosswrites

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// withoutNames replaces the detail of a problem that requests of several keys get, because a tenant must not learn the names of others.
const withoutNames = "a write to the files of another key is not replicated, and this request may have made it; " +
	"stead doctor names the file. What the request has written to its own key may be stored"

// Request is a request, a stream or a socket that is in the service.
type Request struct {
	tracker *Tracker
	key     string
	entered uint64 // the Tracker's clock then

	// The Tracker's lock guards these.
	lost, delayed *api.Problem
}

// Enter says that the service gets a request. key is nil if the request has none. The caller calls Leave.
func (t *Tracker) Enter(key []byte) *Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &Request{tracker: t, key: string(key), entered: t.clock}
	t.requests[r] = struct{}{}
	t.keys[r.key]++
	if found := t.traces[r.key]; found.creation != 0 { // the key is in use, so its sign-up is over
		found.creation = 0
		t.traces[r.key] = found
	}
	return r
}

// Delay says that an attempt to replicate some writes has failed, and that another one will follow. The requests that wait for this
// attempt fail, if they may have made the writes.
func (t *Tracker) Delay(w Writes, problem *api.Problem) {
	t.fail(w, problem, func(r *Request, problem *api.Problem) { r.delayed = problem })
}

// Lose says that some writes will never be replicated. The requests that may have made them fail.
func (t *Tracker) Lose(w Writes, problem *api.Problem) {
	t.fail(w, problem, func(r *Request, problem *api.Problem) { r.lost = cmp.Or(r.lost, problem) })
}

func (t *Tracker) fail(w Writes, problem *api.Problem, tell func(*Request, *api.Problem)) {
	if w.suspected == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	var suspects []*Request
	for r := range t.requests {
		if r.entered < w.suspected {
			suspects = append(suspects, r)
		}
	}
	if slices.ContainsFunc(suspects, func(r *Request) bool { return r.key != suspects[0].key }) {
		problem = api.NewProblem(problem.Code, withoutNames)
	}
	for _, r := range suspects {
		tell(r, problem)
	}
}

// BeginWait is called before the keeper finds the writes for which the response has to wait. Earlier attempts no longer count.
func (r *Request) BeginWait() {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	r.delayed = nil
}

// Err is called after that wait. It returns a problem if a write that the request may have made is not replicated.
func (r *Request) Err() error {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	if problem := cmp.Or(r.lost, r.delayed); problem != nil {
		return gate.Repeatable{Problem: problem}
	}
	return nil
}

// MarkUnfinished says that an unsafe request ends although the service has not responded, so that the service may still write for it.
func (r *Request) MarkUnfinished() {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	r.tracker.noteWork(r.key)
}

// Leave says that the request has ended.
func (r *Request) Leave() {
	t := r.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.requests, r)
	t.keys[r.key]--
	if t.keys[r.key] == 0 {
		delete(t.keys, r.key)
	}
}

package gate

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// unfinishedTime is for how long the service may write for a request that has ended without its response.
const unfinishedTime = time.Minute

// Unfinished are the keys of requests that have ended before the service responded, so that it may still work on them. A keeper cannot
// tell their writes from those of the requests that are in the service. The zero value has none.
type Unfinished struct {
	mu   sync.Mutex
	keys map[string]*time.Timer
}

// Add adds the key of a request.
func (u *Unfinished) Add(key string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if timer := u.keys[key]; timer != nil {
		timer.Reset(unfinishedTime)
		return
	}
	if u.keys == nil {
		u.keys = make(map[string]*time.Timer)
	}
	u.keys[key] = time.AfterFunc(unfinishedTime, func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.keys, key)
	})
}

// Blame returns the problem for a request that seems to have written to a key's files, which are set aside.
func (u *Unfinished) Blame(key string, problem *api.Problem) *api.Problem {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.keys[key] == nil || problem.Code != api.CodeStateUnusable {
		return problem
	}
	return api.NewProblem(api.CodeOutcomeUnknown, "%s; this request has written it, or an earlier one that got no response", problem.Detail)
}

package memorystate

import (
	"context"
	"hash/maphash"
	"time"
)

// activity is something in progress that may have changed the service's state, while the replicas do not have the change: a request
// whose response is not settled, or a state that the service is sending. What the service sends on other connections meanwhile may
// show that change, and waits.
type activity struct {
	entry   *entry
	writes  bool          // a change is likely; false: it is a safe request
	done    chan struct{} // closed by end
	failed  bool          // its change is not replicated; set before done is closed
	awaited bool          // something has waited for it; the entry's lock guards it
}

func (e *entry) beginActivity(writes bool) *activity {
	a := &activity{entry: e, writes: writes, done: make(chan struct{})}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.running[a] = struct{}{}
	return a
}

// end ends the activity. It does nothing if a is nil or has ended.
func (a *activity) end(replicated bool) {
	if a == nil {
		return
	}
	a.entry.mu.Lock()
	defer a.entry.mu.Unlock()
	if _, runs := a.entry.running[a]; runs {
		delete(a.entry.running, a)
		a.failed = !replicated
		close(a.done)
	}
}

func (a *activity) isAwaited() bool {
	if a == nil {
		return false
	}
	a.entry.mu.Lock()
	defer a.entry.mu.Unlock()
	return a.awaited
}

// awaitRunning waits for the activities that are in progress now; later ones cannot have changed what has arrived. It waits for safe
// requests only if all is true. It returns errOutdated if a change is not replicated.
func (e *entry) awaitRunning(ctx context.Context, all bool) error {
	var awaited []*activity
	e.mu.Lock()
	for a := range e.running {
		if all || a.writes {
			a.awaited = true
			awaited = append(awaited, a)
		}
	}
	e.mu.Unlock()
	for _, a := range awaited {
		select {
		case <-a.done:
		case <-ctx.Done():
			return errOutdated
		}
		if a.failed {
			return errOutdated
		}
	}
	return nil
}

const (
	// pollAfter is after how long a safe request counts as a long poll: other requests and streams of its key stop waiting for it.
	pollAfter = 250 * time.Millisecond
	// pollPathTime is for how long further requests of the key for the same path count as polls from their start, after one
	// has made others wait. Otherwise each write would wait for the polls that the last one has woken.
	pollPathTime = time.Minute
	pollPathsMax = 4 // of a key
)

// pollPaths are the paths at which a key had long polls.
type pollPaths [pollPathsMax]struct {
	hash uint64
	seen time.Time
}

func (e *entry) addPollPath(path string) {
	hash, oldest := maphash.String(seed, path), 0
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, known := range e.polls {
		if known.hash == hash {
			oldest = i
			break
		}
		if known.seen.Before(e.polls[oldest].seen) {
			oldest = i
		}
	}
	e.polls[oldest].hash, e.polls[oldest].seen = hash, time.Now()
}

func (e *entry) isPollPath(path string) bool {
	hash := maphash.String(seed, path)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, known := range e.polls {
		if known.hash == hash && time.Since(known.seen) < pollPathTime {
			return true
		}
	}
	return false
}

package memorystate

import "context"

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

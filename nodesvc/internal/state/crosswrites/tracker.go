package crosswrites

import (
	"maps"
	"sync"
	"time"
)

// workTime is for how long the service may go on with its work on a key, although no request for the key is in the service.
const workTime = time.Minute

// Tracker knows the requests that are in a service, and what the service does without them. Its methods call no other code, except
// Write.IsKnown, so a keeper may hold its own lock.
type Tracker struct {
	mu       sync.Mutex
	clock    uint64 // counts writes
	requests map[*Request]struct{}
	keys     map[string]int // how many requests each key has; "" stands for no key
	hasTasks bool           // the service writes existing keys outside of their requests
	traces   map[string]trace
	prunedAt time.Time
}

// trace is what the service has lately done to a key without a request for it.
type trace struct {
	at       time.Time
	isAtWork bool
	creation uint64 // the clock when a request may have created the key's file; 0: none has
}

// NewTracker returns the Tracker of a service that has had no request yet.
func NewTracker() *Tracker {
	return &Tracker{requests: make(map[*Request]struct{}), keys: make(map[string]int), traces: make(map[string]trace)}
}

// Write is a change that the service has made to a key's files.
type Write struct {
	Key string
	// HasData says that the service has written bytes. Other events, such as a removal, prove no task: an operator causes them too.
	HasData bool
	// IsKnown reports whether a task can have found the file in its directory, as opposed to a request that has just made it up.
	IsKnown func() bool
}

// Writes stands for some writes to one key that are not replicated yet. The zero value has none.
type Writes struct {
	suspected uint64 // the requests that entered before this clock fail without the writes
	showTasks bool   // once they are replicated
}

// Add adds further writes to the same key.
func (w *Writes) Add(more Writes) {
	w.suspected = max(w.suspected, more.suspected)
	w.showTasks = w.showTasks || more.showTasks
}

// Note applies the package's rule to a write that has just happened. The caller passes the result to Stored, Delay or Lose.
func (t *Tracker) Note(w Write) Writes {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clock++
	if t.keys[w.Key] > 0 {
		return Writes{}
	}
	earlier := t.traceOf(w.Key)
	if len(t.keys) == 0 {
		if w.HasData {
			t.hasTasks = true
			t.noteWork(w.Key)
		}
		return Writes{}
	}
	isKnown := w.IsKnown()
	mayBeTask := isKnown && len(t.keys) > 1
	switch {
	case mayBeTask && t.hasTasks:
		t.noteWork(w.Key) // the task may make the file again after the sidecar has set it aside
	case !earlier.isAtWork:
		if !isKnown {
			t.setTrace(w.Key, trace{creation: t.clock})
		}
		return Writes{suspected: t.clock, showTasks: mayBeTask && w.HasData && earlier.creation == 0}
	}
	return Writes{suspected: earlier.creation} // a sign-up may take several transactions
}

// Stored says that some writes are replicated.
func (t *Tracker) Stored(w Writes) {
	if w.showTasks {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.hasTasks = true
	}
}

// traceOf returns the key's trace, or the zero value if that is too old. The Tracker is locked.
func (t *Tracker) traceOf(key string) trace {
	if found := t.traces[key]; !found.isOld() {
		return found
	}
	return trace{}
}

// noteWork records that the service is at work on a key. The Tracker is locked.
func (t *Tracker) noteWork(key string) {
	t.setTrace(key, trace{isAtWork: true, creation: t.traceOf(key).creation})
}

// setTrace replaces a key's trace, and forgets the old traces once in a while. The Tracker is locked.
func (t *Tracker) setTrace(key string, to trace) {
	to.at = time.Now()
	t.traces[key] = to
	if to.at.Sub(t.prunedAt) > workTime {
		t.prunedAt = to.at
		maps.DeleteFunc(t.traces, func(_ string, found trace) bool { return found.isOld() })
	}
}

func (t trace) isOld() bool { return time.Since(t.at) > workTime }

package keyfiles

import (
	"maps"
	"path"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
)

// workMemory is for how long after a request that may write, or a write without one, the service counts as still at work.
const workMemory = 50 * time.Millisecond

// witness knows what the service was doing for a key when the key's files changed. Linux does not say which process has caused an event.
type witness struct {
	drain  func() // returns when Note has been called for all that has happened so far
	series series // only cuts use it

	mu       sync.Mutex
	working  int // requests without a response
	trailing int // requests that may write after their response has begun
	workedAt time.Time
	traces   map[string]trace // of the paths whose changes no cut has replicated
}

// trace is what has happened to a path.
type trace struct {
	keydir.Trace
	removedAt, at time.Time
}

// newWitness returns a witness. drain returns when Note has been called for all that has happened so far.
func newWitness(drain func()) *witness { return &witness{drain: drain, traces: make(map[string]trace)} }

// work is a request in the service. Its methods are called one at a time, and do nothing if it is nil.
type work struct {
	witness *witness
	counter *int // the one that counts it; nil: none
}

// Begin says that the service gets a request. The caller calls End.
func (w *witness) Begin() *work {
	work := &work{witness: w}
	work.countIn(&w.working)
	return work
}

// Respond says that the service has begun its response. mayWrite is true for an unsafe request, and for a socket.
func (w *work) Respond(mayWrite bool) {
	if w != nil && mayWrite {
		w.countIn(&w.witness.trailing)
	} else {
		w.End()
	}
}

// End says that the request has left the service.
func (w *work) End() {
	if w != nil {
		w.countIn(nil)
	}
}

func (w *work) countIn(counter *int) {
	if w.counter == counter {
		return
	}
	w.witness.drain()
	w.witness.mu.Lock()
	defer w.witness.mu.Unlock()
	if w.counter == &w.witness.trailing {
		w.witness.workedAt = time.Now()
	}
	if w.counter != nil {
		*w.counter--
	}
	w.counter = counter
	if counter != nil {
		*counter++
	}
}

// Note records an event of a path in the key's directory.
func (w *witness) Note(name string, op dirwatch.Op) {
	if op == dirwatch.Opened || op == dirwatch.Attributes {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now, why := time.Now(), verdict.WhileIdle
	if w.working > 0 {
		why = verdict.InRequest
	} else if w.trailing > 0 || now.Sub(w.workedAt) < workMemory {
		why = verdict.NearWork
	}
	t := w.traces[name]
	t.at = now
	switch {
	case op == dirwatch.Removed, op == dirwatch.DirectoryMoved, op == dirwatch.Overflow:
		t.Removal = max(t.Removal, why)
		t.removedAt = now
	case op == dirwatch.Closed:
		t.Close = max(t.Close, why)
	case why == verdict.InRequest:
		t.IsReused = true
	default:
		t.Write = max(t.Write, why)
		t.IsReused = false
		w.workedAt = now
		if op == dirwatch.Created { // what has removed it has replaced it
			t.Removal = verdict.InRequest
		}
	}
	w.traces[name] = t
}

// TraceOf implements keydir.Witness.
func (w *witness) TraceOf(name string) keydir.Trace {
	t := w.traceOf(name)
	t.IsRemoved = !t.removedAt.IsZero()
	return t.Trace
}

// traceOf returns the trace of a path. What comes or goes with a directory has no events of its own, so those of the directory count.
func (w *witness) traceOf(name string) trace {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.traces[name]
	for name != "." {
		name = path.Dir(name)
		above := w.traces[name]
		t.Write = max(t.Write, above.Write)
		t.IsReused = t.IsReused || above.IsReused
		if t.removedAt.IsZero() {
			t.Removal = above.Removal
			t.removedAt = above.removedAt
		}
	}
	return t
}

// HasIdleWrite reports whether no cut has seen a write yet that nothing explains.
func (w *witness) HasIdleWrite() bool {
	w.drain()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.traces {
		if t.Write == verdict.WhileIdle {
			return true
		}
	}
	return false
}

// requests returns how many requests are in the service, or wait for the cut of their writes.
func (w *witness) requests() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.working + w.trailing
}

// Forget forgets the paths that have had no event since a time.
func (w *witness) Forget(before time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.traces, func(_ string, t trace) bool { return t.at.Before(before) })
	if len(w.traces) == 0 { // a map that was once large stays slow
		w.traces = make(map[string]trace)
	}
}

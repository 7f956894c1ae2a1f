package keydir

import (
	"maps"
	"path"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/dirwatch"
)

// workMemory is for how long after a request that may write, or a write without one, the program counts as still at work.
const workMemory = 50 * time.Millisecond

// cause is what can explain an event.
type cause uint8

const (
	inRequest cause = iota // or while the program starts or stops
	nearWork               // the program had just been at work, or had a socket
	whileIdle
)

// Witness knows what a key's program was doing when its files changed. Linux does not say which process has caused an event.
type Witness struct {
	drain func() // returns when Note has been called for all that has happened so far

	mu       sync.Mutex
	working  int // requests without a response
	arriving int // those of them that wait for the rest of a large body
	trailing int // requests that may write after their response has begun
	workedAt time.Time
	traces   map[string]trace // of the paths whose changes no cut has replicated
}

// trace has the weakest causes of what has happened to a path.
type trace struct {
	removal, write, close cause
	removedAt, at         time.Time
	isReused              bool // a request has written it since
	isBesideUploads       bool // it has gone while all requests were waiting for their bodies
}

// NewWitness returns a Witness. drain returns when Note has been called for all that has happened so far.
func NewWitness(drain func()) *Witness { return &Witness{drain: drain, traces: make(map[string]trace)} }

// Work is a request in the program. Its methods are called one at a time, and do nothing if it is nil.
type Work struct {
	witness *Witness
	counter *int // the one that counts it; nil: none
}

// Begin says that the program gets a request. The caller calls End.
func (w *Witness) Begin() *Work {
	work := &Work{witness: w}
	work.countIn(&w.working)
	return work
}

// Respond says that the program has begun its response. mayWrite is true for an unsafe request, and for a socket.
func (w *Work) Respond(mayWrite bool) {
	if w != nil && mayWrite {
		w.countIn(&w.witness.trailing)
	} else {
		w.End()
	}
}

// End says that the request has left the program.
func (w *Work) End() {
	if w != nil {
		w.countIn(nil)
	}
}

func (w *Work) countIn(counter *int) {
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
	if w.counter = counter; counter != nil {
		*counter++
	}
}

func (w *Witness) setArriving(is bool) {
	w.drain()
	w.mu.Lock()
	defer w.mu.Unlock()
	if is {
		w.arriving++
	} else {
		w.arriving--
	}
}

// Note records an event of a path in the key's directory.
func (w *Witness) Note(name string, op dirwatch.Op) {
	if op == dirwatch.Opened || op == dirwatch.Attributes {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now, why := time.Now(), whileIdle
	if w.working > 0 {
		why = inRequest
	} else if w.trailing > 0 || now.Sub(w.workedAt) < workMemory {
		why = nearWork
	}
	t := w.traces[name]
	switch t.at = now; {
	case op == dirwatch.Removed || op == dirwatch.DirectoryMoved || op == dirwatch.Overflow:
		t.removal, t.removedAt = max(t.removal, why), now
		t.isBesideUploads = w.arriving > 0 && w.working <= w.arriving
	case op == dirwatch.Closed:
		t.close = max(t.close, why)
	case why == inRequest:
		t.isReused = true
	default:
		if t.write, t.isReused, w.workedAt = max(t.write, why), false, now; op == dirwatch.Created { // what has removed it has replaced it
			t.removal = inRequest
		}
	}
	w.traces[name] = t
}

// traceOf returns the trace of a path. What comes or goes with a directory has no events of its own, so those of the directory count.
func (w *Witness) traceOf(name string) trace {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.traces[name]
	for name != "." {
		name = path.Dir(name)
		above := w.traces[name]
		if t.write, t.isReused = max(t.write, above.write), t.isReused || above.isReused; t.removedAt.IsZero() {
			t.removal, t.removedAt, t.isBesideUploads = above.removal, above.removedAt, above.isBesideUploads
		}
	}
	return t
}

// HasIdleWrite reports whether no cut has seen a write yet that nothing explains.
func (w *Witness) HasIdleWrite() bool {
	w.drain()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.traces {
		if t.write == whileIdle {
			return true
		}
	}
	return false
}

// requests returns how many requests are in the program, or wait for the cut of their writes.
func (w *Witness) requests() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.working + w.trailing
}

// mayConfirm reports whether a response may be waiting that confirms a write.
func (w *Witness) mayConfirm() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.trailing > 0
}

// Forget forgets the paths that have had no event since a time.
func (w *Witness) Forget(before time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.traces, func(_ string, t trace) bool { return t.at.Before(before) })
	if len(w.traces) == 0 { // a map that was once large stays slow
		w.traces = make(map[string]trace)
	}
}

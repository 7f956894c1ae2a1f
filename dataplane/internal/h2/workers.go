package h2

import "sync"

// workersIdleMax is how many workers may wait for a task. The garbage collector shrinks their stacks.
const workersIdleMax = 1024

// task is the work of a stream, or of a connection's writer.
type task interface{ run() }

// Workers are goroutines that are used again, so that a request need not grow a new stack. The zero value is ready for use.
type Workers struct {
	running sync.WaitGroup

	mu       sync.Mutex
	idle     []chan task // the last one has worked last, and has the warmest stack
	isClosed bool
}

// Close ends the workers, and waits for them. All calls of Serve must have returned.
func (w *Workers) Close() {
	w.mu.Lock()
	for _, next := range w.idle {
		close(next)
	}
	w.idle, w.isClosed = nil, true
	w.mu.Unlock()
	w.running.Wait()
}

// run gives a task to an idle worker, or to a new one.
func (w *Workers) run(t task) {
	w.mu.Lock()
	last := len(w.idle) - 1
	if last < 0 {
		w.mu.Unlock()
		w.running.Go(func() { w.work(t) })
		return
	}
	next := w.idle[last]
	w.idle = w.idle[:last]
	w.mu.Unlock()
	next <- t
}

func (w *Workers) work(t task) {
	next := make(chan task, 1)
	for ; t != nil; t = <-next {
		t.run()
		isKept := w.keep(next)
		if !isKept {
			return
		}
	}
}

// keep adds a worker to the idle ones, unless it is to end.
func (w *Workers) keep(next chan task) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isClosed || len(w.idle) == workersIdleMax {
		return false
	}
	w.idle = append(w.idle, next)
	return true
}

package replication

import "sync"

// workQueue holds slots that have something to do. Each slot is in it at most once, and with one worker at a time.
type workQueue struct {
	busyMax int // slots that are with workers at a time; 0: any number

	mu     sync.Mutex
	filled *sync.Cond
	slots  []*slot
	states []workState // by slot
	busy   int         // slots that are with workers
	closed bool
}

// workState says where a slot is.
type workState uint8

const (
	workIdle workState = iota
	workQueued
	workBusy      // with a worker
	workBusyAgain // with a worker, and to be queued again after that
)

func newWorkQueue(slots, busyMax int) *workQueue {
	q := &workQueue{busyMax: busyMax, states: make([]workState, slots)}
	q.filled = sync.NewCond(&q.mu)
	return q
}

func (q *workQueue) add(s *slot) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch state := q.states[s.number]; {
	case q.closed:
	case state == workBusy:
		q.states[s.number] = workBusyAgain
	case state == workIdle:
		q.push(s)
	}
}

func (q *workQueue) push(s *slot) {
	q.states[s.number] = workQueued
	q.slots = append(q.slots, s)
	q.filled.Signal()
}

// get waits for a slot and returns it; nil if the queue is closed. The worker calls done after it has processed the slot.
func (q *workQueue) get() *slot {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.slots) == 0 && !q.closed {
		q.filled.Wait()
	}
	return q.pop()
}

// tryGet returns a slot, or nil if there is none or busyMax are with workers. Each of these calls tryGet again after done.
func (q *workQueue) tryGet() *slot {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.busyMax > 0 && q.busy >= q.busyMax {
		return nil
	}
	return q.pop()
}

func (q *workQueue) pop() *slot {
	if len(q.slots) == 0 || q.closed {
		return nil
	}
	s := q.slots[0]
	if len(q.slots) == 1 {
		q.slots = q.slots[:0] // the next push needs no new memory
	} else {
		q.slots = q.slots[1:]
	}
	q.states[s.number] = workBusy
	q.busy++
	return s
}

func (q *workQueue) done(s *slot) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.busy--
	if q.states[s.number] == workBusyAgain && !q.closed {
		q.push(s)
	} else {
		q.states[s.number] = workIdle
	}
}

func (q *workQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.filled.Broadcast()
}

package peer

import (
	"slices"
	"sync"
)

const (
	frameCost = 64      // bytes that a queued frame counts for in addition to its body
	spareMax  = 4 << 10 // frames; larger slices are not used again
)

// queue holds the frames that a connection has yet to write.
type queue struct {
	wake chan struct{} // holds one when there may be frames, or the queue is closed

	mu     sync.Mutex
	urgent []frame
	bytes  int // of urgent frames, including those that are being written
	bulk   []*bulkFrame
	closed bool
}

// bulkFrame is a frame whose sender waits until it is written.
type bulkFrame struct {
	frame
	written int        // bytes of the body that were sent in pieces
	done    chan error // holds one
}

// newBulkFrame returns a frame for the bulk lane.
func newBulkFrame(kind uint8, body []byte) *bulkFrame {
	return &bulkFrame{kind: kind, lane: laneBulk, body: body, done: make(chan error, 1)}
}

func newQueue() *queue { return &queue{wake: make(chan struct{}, 1)} }

// push queues an urgent frame, unless the queue is closed, or full: it would hold more than sizeMax bytes.
func (q *queue) push(f frame, sizeMax int) (full bool, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	cost := len(f.body) + frameCost
	if q.closed {
		return false, ErrNotConnected
	}
	if q.bytes+cost > sizeMax {
		return true, ErrNotConnected
	}
	q.bytes += cost
	q.urgent = append(q.urgent, f)
	q.signal()
	return false, nil
}

// pushBulk queues a bulk frame.
func (q *queue) pushBulk(f *bulkFrame) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return ErrNotConnected
	}
	q.bulk = append(q.bulk, f)
	q.signal()
	return nil
}

// removeBulk removes a bulk frame. It returns false if the frame is being written, or was.
func (q *queue) removeBulk(f *bulkFrame) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.bulk, f)
	if i < 0 || f.written > 0 {
		return false
	}
	q.bulk = slices.Delete(q.bulk, i, i+1)
	return true
}

// popUrgent removes and returns all urgent frames. bulkWaits reports whether there are bulk frames; open is false if the queue is
// closed. The queue uses the memory of spare again.
func (q *queue) popUrgent(spare []frame) (urgent []frame, bulkWaits, open bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return nil, false, false
	}
	if cap(spare) > spareMax {
		spare = nil
	}
	urgent, q.urgent = q.urgent, spare[:0]
	return urgent, len(q.bulk) > 0, true
}

// popBulk returns the next bulk frame, or a piece of it if it has more than size bytes.
func (q *queue) popBulk(size int) lastFrame {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.bulk) == 0 {
		return lastFrame{}
	}
	first := q.bulk[0]
	next := first.frame
	if first.written > 0 || len(first.body) > size {
		next = first.nextPiece(size)
		if first.written < len(first.body) {
			return lastFrame{frame: &next}
		}
	}
	q.bulk = slices.Delete(q.bulk, 0, 1)
	return lastFrame{frame: &next, sent: first}
}

// written is called when urgent frames are written: they no longer count for the size of the queue.
func (q *queue) written(urgent []frame) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, f := range urgent {
		q.bytes -= len(f.body) + frameCost
		urgent[i] = frame{} // frees the body
	}
}

// close refuses further frames, and fails the bulk frames that wait.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for _, f := range q.bulk {
		f.done <- ErrNotConnected
	}
	q.bulk, q.urgent = nil, nil
	q.signal()
}

func (q *queue) queued() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}

func (q *queue) isClosed() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed
}

func (q *queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

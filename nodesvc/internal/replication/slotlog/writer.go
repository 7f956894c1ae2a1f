package slotlog

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// closeTimeout is how long Close waits for writeLoop after the store has failed: the write that failed may hang.
const closeTimeout = 5 * time.Second

// enqueue queues a write, once there is space. change updates the slot's index, and completes the write from it. If change fails,
// the store fails. The write is queued anyway, so that its done function is called in order.
func (q *writeQueue) enqueue(w *write, change func(*logIndex, *write) error) {
	w.hasBlobs = q.blobs != nil && slices.ContainsFunc(w.entries, isBlob)
	size := w.size()
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.size > 0 && q.size+size > queueSizeMax && !q.closed {
		q.space.Wait()
	}
	if q.closed {
		return
	}
	index := q.slots[w.slot]
	if index == nil {
		index = newLogIndex(0)
		q.slots[w.slot] = index
	}
	if err := change(index, w); err != nil {
		q.Set(err)
	}
	if w.lazy && w.from == w.to {
		return
	}
	if w.meta != nil {
		index.setBase(w.meta.Base)
	}
	index.queued++
	q.queue = append(q.queue, w)
	q.size += size
	q.filled.Signal()
	if w.hasBlobs {
		go q.writeBlobs(w) // writeLoop waits for it
	}
}

// writeBlobs writes the files of a write, while writeLoop does the writes of other slots.
func (q *writeQueue) writeBlobs(w *write) {
	pointers, err := q.blobs.write(w)
	if err != nil {
		q.Set(fmt.Errorf("cannot write log of slot %d: %w", w.slot, err))
		pointers = []blob.Pointer{} // commit returns the error
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	w.pointers = pointers
	q.filled.Signal()
}

// writeLoop writes what is queued until the store is closed and the queue is empty.
func (q *writeQueue) writeLoop() {
	defer close(q.ended)
	for {
		writes := q.nextBatch()
		if len(writes) == 0 {
			return
		}
		err := q.commit(writes)
		q.mu.Lock()
		for _, w := range writes {
			q.slots[w.slot].written++
		}
		q.advanced.Broadcast()
		q.mu.Unlock()
		for _, w := range writes {
			if w.done != nil {
				w.done(err)
			}
		}
	}
}

// nextBatch waits for writes, and returns those of the next batch. It returns none after the store was closed.
func (q *writeQueue) nextBatch() []*write {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for len(q.queue) == 0 && q.large.firstReady() < 0 {
			if q.closed && q.large.isEmpty() {
				return nil
			}
			q.filled.Wait()
		}
		q.mu.Unlock()
		runtime.Gosched() // other goroutines may be about to write: one sync then serves them too
		q.mu.Lock()
		queued := q.queue
		q.queue, q.size = nil, 0
		q.space.Broadcast()
		if writes := q.large.next(queued); len(writes) > 0 {
			return writes
		}
	}
}

// commit checks for a failure also after the write: Pebble may have reported one in the background, of this write.
func (q *writeQueue) commit(writes []*write) error {
	if err := q.Err(); err != nil {
		return err
	}
	if err := q.backend.commit(writes); err != nil {
		q.Set(err)
	}
	return q.Err()
}

// Close does not close the backend if the store has failed. The next process that opens it recovers all acknowledged writes.
func (q *writeQueue) Close() error {
	q.mu.Lock()
	q.closed = true
	q.filled.Broadcast()
	q.space.Broadcast()
	q.mu.Unlock()
	if err := q.awaitWriteLoop(); err != nil || q.Err() != nil {
		return err
	}
	return q.backend.close()
}

func (q *writeQueue) awaitWriteLoop() error {
	select {
	case <-q.ended:
		return nil
	case <-q.Failed():
	}
	select {
	case <-q.ended:
		return nil
	case <-time.After(closeTimeout):
		return errors.New("cannot close log: a write hangs after a failure")
	}
}

//go:build linux && (amd64 || arm64)

package poller

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// batchedSizeMax is the longest write, in bytes, that joins a batch. A longer one costs so much that sharing the call gains nothing,
	// and its data would have left the processor's cache.
	batchedSizeMax = 17 << 10
	// pauseMax is how many writes are made alone, at most, before the next one looks for others again.
	pauseMax = 63
)

// writeQueue collects the writes of a loop's connections. The first writer lets the goroutines run that are ready, and then writes for all
// that have joined. If none has, the following writers skip that step, and more of them each time.
type writeQueue struct {
	skips atomic.Int32 // writes that are still to be made alone

	mu     sync.Mutex
	queued []*Conn

	flushing sync.Mutex
	batch    batch
	taken    []*Conn // from queued
	pause    int32   // what skips was set to last; 0: the last batch had several writes
}

// wants reports whether a write should join a batch.
func (q *writeQueue) wants(p []byte) bool {
	if len(p) > batchedSizeMax {
		return false
	}
	return q.skips.Load() <= 0 || q.skips.Add(-1) < 0
}

// write has the connection's write in progress made. That may be done only after the call.
func (q *writeQueue) write(c *Conn) {
	q.mu.Lock()
	q.queued = append(q.queued, c)
	isFirst := len(q.queued) == 1
	q.mu.Unlock()
	if isFirst {
		runtime.Gosched()
		q.flush(c.loop)
	}
}

func (q *writeQueue) flush(l *loop) {
	sometimesWakeMonitor()
	q.flushing.Lock()
	defer q.flushing.Unlock()
	q.mu.Lock()
	q.taken, q.queued = q.queued, q.taken[:0]
	q.mu.Unlock()
	if len(q.taken) == 1 {
		q.pause = min(2*q.pause+1, pauseMax)
		q.skips.Store(q.pause - 1)
	} else {
		q.pause = 0
	}
	for conns := range slices.Chunk(q.taken, batchMax) {
		checkRequests(l, conns)
		q.writeBatch(conns)
	}
	clear(q.taken)
}

// checkRequests is Conn.checkRequest for a batch. One poll shows of all its connections whether they are idle.
func checkRequests(l *loop, conns []*Conn) {
	needsPoll := slices.ContainsFunc(conns, func(c *Conn) bool { return c.out.kind == laterRequest })
	if needsPoll {
		l.poll()
	}
	for _, c := range conns {
		c.checkRequest(true)
	}
}

// writeBatch makes the writes, and wakes their goroutines. It does not use the ring if all connections are closed, as the loop may then be.
func (q *writeQueue) writeBatch(conns []*Conn) {
	for _, c := range conns {
		c.out.mu.Lock()
		if c.out.mayWrite() {
			q.batch.add(opSend, c.fd, c.out.data)
		}
	}
	results := q.batch.run()
	for _, c := range conns {
		if c.out.err == nil {
			c.out.finishWrite(results[0])
			results = results[1:]
		}
		c.out.isDone = true
		c.out.notify()
		c.out.mu.Unlock()
	}
}

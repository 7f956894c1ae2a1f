package replication

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/transfer"
)

const (
	// recordSizeUrgent is the largest record that is sent at once. Larger ones would delay those of other slots.
	recordSizeUrgent = 64 << 10 // bytes
	// bulkPayloadMax is how large the records of one message are together, unless one record is larger. With its head the message
	// fits a bulk frame of package peer.
	bulkPayloadMax = 60 << 10
	// bulkWindowMax is how many bytes a node is sent that commits do not wait for, and has not acknowledged: records of requests
	// that arrive after them wait for its disk.
	bulkWindowMax = 4 << 20
	// windowTimeout is how long the window may be full without an acknowledgement.
	windowTimeout = 100 * time.Millisecond
)

var bulkBuffers = sync.Pool{New: func() any { return new([]byte) }}

// bulkSender sends other nodes the records that may wait for the link: those that bring a replica up to date, and large ones.
// All others are sent at once, by sendFromMemory.
type bulkSender struct {
	copies *copyManager // runs its goroutines

	mu    sync.Mutex
	nodes map[api.NodeID]*bulkQueue // to which something is being sent
}

// bulkQueue holds the replicas on one node that are sent records in turn, first those for which commits wait, then by slot.copyRank.
type bulkQueue struct {
	required, lagging []bulkTask
	acked             chan struct{} // holds one after the node has acknowledged something
}

// bulkTask is a replica of a slot that lacks records.
type bulkTask struct {
	slot    *slot
	replica *progress
}

func newBulkSender(copies *copyManager) *bulkSender {
	return &bulkSender{copies: copies, nodes: make(map[api.NodeID]*bulkQueue)}
}

// add queues a replica. required says that commits wait for it.
func (b *bulkSender) add(task bulkTask, required bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	node := task.replica.replica.Node
	q := b.nodes[node]
	if q == nil {
		q = &bulkQueue{acked: make(chan struct{}, 1)}
		if !b.copies.start(func() { b.run(node, q) }) {
			return // the engine is closing
		}
		b.nodes[node] = q
	}
	if required {
		q.required = append(q.required, task)
	} else {
		q.lagging = append(q.lagging, task)
	}
}

// run sends a node records, one message for each replica in turn, until no replica lacks any.
func (b *bulkSender) run(node api.NodeID, q *bulkQueue) {
	var window bulkWindow
	for {
		task, required, ok := b.next(node, q)
		if !ok {
			return
		}
		if !required {
			window.await(b.copies.ctx, q.acked)
		}
		if sent := task.send(b.copies.ctx, required); !required {
			window.add(sent)
		}
	}
}

// next removes and returns the next replica; ok is false if there is none, and run must end.
func (b *bulkSender) next(node api.NodeID, q *bulkQueue) (task bulkTask, required, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(q.required)+len(q.lagging) == 0 || b.copies.ctx.Err() != nil {
		delete(b.nodes, node)
		return task, false, false
	}
	if required = len(q.required) > 0; required {
		task, q.required = q.required[0], q.required[1:]
	} else {
		task, q.lagging = transfer.TakeLowest(q.lagging, func(t bulkTask) int { return t.slot.copyRank() })
	}
	return task, required, true
}

// onAck is called when a node has acknowledged records.
func (b *bulkSender) onAck(node api.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if q := b.nodes[node]; q != nil {
		trySend(q.acked, struct{}{})
	}
}

// sentRecords are records that were sent to a lagging replica.
type sentRecords struct {
	bulkTask
	last seq
	size int // bytes
}

// areInFlight reports whether the replica may still acknowledge the records.
func (r sentRecords) areInFlight() bool {
	r.slot.mu.Lock()
	defer r.slot.mu.Unlock()
	p := r.slot.primary
	return p != nil && p.replicas[r.replica.replica] == r.replica && r.replica.started && r.replica.acked < r.last
}

// bulkWindow holds what lagging replicas of one node have not acknowledged.
type bulkWindow struct {
	sent []sentRecords
	size int // bytes
}

func (w *bulkWindow) add(sent sentRecords) {
	if sent.size > 0 {
		w.sent = append(w.sent, sent)
		w.size += sent.size
	}
}

// await waits until there is room in the window. Records that the replica will not acknowledge any more leave it too.
func (w *bulkWindow) await(ctx context.Context, acked <-chan struct{}) {
	for w.size > bulkWindowMax && ctx.Err() == nil {
		if w.sent[0].areInFlight() {
			select {
			case <-acked:
			case <-time.After(windowTimeout):
			case <-ctx.Done():
			}
			continue
		}
		w.size -= w.sent[0].size
		w.sent = w.sent[1:]
	}
}

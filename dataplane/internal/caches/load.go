package caches

import (
	"sync/atomic"
	"time"
)

// A node is swamped if it has had far more requests to work on than the other nodes, for some time. A healthy cache never has: its
// requests pile up only for a moment, when it waits for a CPU. The bound is that of "Consistent Hashing with Bounded Loads" (Mirrokni,
// Thorup and Zadimoghaddam, 2016), with a large factor.
const (
	swampedMin    = 16 // requests
	swampedFactor = 4  // times what the other nodes have for their size
	swampedAfter  = 200 * time.Millisecond
)

// clockStart lets atomic integers hold monotonic times.
var clockStart = time.Now()

// load is what one proxy has sent to a node.
type load struct {
	waiting   atomic.Int64  // requests that the node works on
	all       *atomic.Int64 // the same for all nodes
	overSince atomic.Int64  // since when waiting is near the bound or above it, after clockStart; 0: it is not

	responses atomic.Uint64
	hangs     atomic.Bool

	requests atomic.Uint64 // halved each second
	second   atomic.Int64  // at which they were halved last, after clockStart
}

// Begin counts a request that the node works on until End.
func (n *Node) Begin(now time.Time) {
	n.load.recent(now)
	n.load.requests.Add(1)
	n.load.waiting.Add(1)
	n.load.all.Add(1)
}

// End ends what Begin has begun.
func (n *Node) End() {
	n.load.waiting.Add(-1)
	n.load.all.Add(-1)
}

// CountResponse records that the node has responded, so it does not hang.
func (n *Node) CountResponse() {
	n.load.responses.Add(1)
	n.ClearHanging()
}

// Progress returns how often the node has responded, and whether requests wait for it.
func (n *Node) Progress() (responses uint64, isAwaited bool) {
	return n.load.responses.Load(), n.load.waiting.Load() > 0
}

// MarkHanging lets other nodes get the node's requests until its next response.
func (n *Node) MarkHanging() { n.load.hangs.Store(true) }

// ClearHanging undoes MarkHanging.
func (n *Node) ClearHanging() {
	if n.Hangs() {
		n.load.hangs.Store(false)
	}
}

// Hangs reports whether MarkHanging holds.
func (n *Node) Hangs() bool { return n.load.hangs.Load() }

// recent returns about the number of requests in the last two seconds.
func (l *load) recent(now time.Time) uint64 {
	second, last := int64(now.Sub(clockStart)/time.Second), l.second.Load()
	if second > last && l.second.CompareAndSwap(last, second) {
		l.requests.Store(l.requests.Load() >> (second - last)) // a request that is counted just now may be lost
	}
	return l.requests.Load()
}

// isSwamped reports whether a node is to get no further request now. It gets requests again as soon as one ends.
func (t *Tier) isSwamped(node *Node, now time.Time) bool {
	l := node.load
	waiting, bound := l.waiting.Load(), int64(swampedMin)
	if otherSlots := len(t.orders) - node.Slots; waiting >= swampedMin/2 && otherSlots > 0 {
		bound = max(bound, swampedFactor*(l.all.Load()-waiting)*int64(node.Slots)/int64(otherSlots))
	}
	switch since := l.overSince.Load(); {
	case waiting < bound/2 && since != 0:
		l.overSince.Store(0)
	case waiting >= bound && since == 0:
		l.overSince.Store(int64(now.Sub(clockStart)))
	case waiting >= bound:
		return now.Sub(clockStart)-time.Duration(since) >= swampedAfter
	}
	return false
}

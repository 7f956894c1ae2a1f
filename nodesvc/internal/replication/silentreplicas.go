package replication

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// busyFactor is how many times longer than AckTimeout a replica may owe an acknowledgement while its node acknowledges
	// records of other slots: its disk works, and has much to do.
	busyFactor = 5
	// hungFactor is how many times longer than AckTimeout a node may acknowledge nothing while its connection works. After that
	// its disk counts as hung. It is the time after which the node itself says so.
	hungFactor = 2
	// diskRateMin is how many bytes per second any disk is expected to write. A large record may take longer than AckTimeout.
	diskRateMin = 10 << 20
)

// ackTimes knows when each node has last acknowledged records of any slot.
type ackTimes struct {
	mu   sync.RWMutex
	last map[api.NodeID]time.Time
}

func newAckTimes() *ackTimes { return &ackTimes{last: make(map[api.NodeID]time.Time)} }

func (a *ackTimes) add(node api.NodeID, at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last[node] = at
}

func (a *ackTimes) of(node api.NodeID) time.Time {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.last[node]
}

// isSilent reports whether a node has owed this store an answer since a time for too long. That depends on the node's last
// signs of life, because its disk may be slow. It does not count the time before this process was suspended last: what the node
// has sent since then may not be read yet.
func (p *peers) isSilent(node api.NodeID, since, now time.Time) bool {
	timeout := p.ackTimeout
	if since.IsZero() || p.network == nil || !isOverdue(later(since, p.suspensions.lastEnd(now)), now, timeout) {
		return false
	}
	acked := later(since, p.acked.of(node))
	return isOverdue(since, now, busyFactor*timeout) || isOverdue(acked, now, hungFactor*timeout) ||
		isOverdue(acked, now, timeout) && now.Sub(p.network.LastReceived(node)) > timeout
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// isSilent reports whether a replica has owed an acknowledgement for too long.
func (p *primary) isSilent(r *progress, now time.Time) bool {
	since := r.owesSince
	if returned := p.engine.cluster.returnedAt(r.replica.Node); !since.IsZero() && returned.After(since) {
		since = returned // it owed nothing while it was away
	}
	if !isOverdue(since, now, p.engine.options.AckTimeout) || p.awaitsReturn(r, now) {
		return false
	}
	writing := time.Duration(p.log.bytesAfter(r.acked)) * time.Second / diskRateMin
	return p.engine.peers.isSilent(r.replica.Node, since.Add(writing), now)
}

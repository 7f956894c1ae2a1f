package peer

import (
	"cmp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// Stats are counts of all connections with one node since the control plane lists it. They include heartbeats. Bytes are those
// of frames, without what TLS adds.
type Stats struct {
	Node         api.NodeID
	Connected    bool
	Since        time.Time // when the present connection was established
	LastReceived time.Time // when the node last sent anything
	Connections  uint64
	FramesIn     uint64
	FramesOut    uint64
	BytesIn      uint64
	BytesOut     uint64
	Queued       int // bytes of urgent frames that are queued or being written
}

// Stats returns the counts of all nodes, ordered by id.
func (m *Manager) Stats() []Stats {
	m.mu.RLock()
	defer m.mu.RUnlock()
	stats := make([]Stats, 0, len(m.nodes))
	for id, node := range m.nodes {
		stats = append(stats, node.stats(id))
	}
	slices.SortFunc(stats, func(a, b Stats) int { return cmp.Compare(a.Node, b.Node) })
	return stats
}

func (n *remoteNode) stats(id api.NodeID) Stats {
	c := &n.counters
	stats := Stats{
		Node: id, Connections: c.connections.Load(),
		FramesIn: c.framesIn.Load(), FramesOut: c.framesOut.Load(), BytesIn: c.bytesIn.Load(), BytesOut: c.bytesOut.Load(),
		LastReceived: c.lastReceivedAt(),
	}
	if conn := n.current.Load(); conn != nil {
		stats.Connected, stats.Since, stats.Queued = true, conn.since, conn.queue.queued()
	}
	return stats
}

// Bytes returns how many bytes of frames were received and sent since Open, including those of nodes that are no longer listed.
func (m *Manager) Bytes() (in, out uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	in, out = m.formerIn, m.formerOut
	for _, node := range m.nodes {
		in += node.counters.bytesIn.Load()
		out += node.counters.bytesOut.Load()
	}
	return in, out
}

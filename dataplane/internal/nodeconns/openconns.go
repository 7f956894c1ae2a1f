package nodeconns

import (
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/upstream"
)

// sweepMin is how many connections are noted before the closed ones are dropped for the first time.
const sweepMin = 64

// nodeConns knows the proxy's open connections with each node. It is ready for use.
type nodeConns struct {
	mu      sync.Mutex
	conns   map[upstream.Target][]net.Conn // also some that were closed
	count   int
	sweepAt int
}

// add notes a new connection.
func (n *nodeConns) add(to upstream.Target, conn net.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conns == nil {
		n.conns = make(map[upstream.Target][]net.Conn)
	}
	n.conns[to] = append(n.conns[to], socket.Underlying(conn))
	n.count++
	if n.count >= max(n.sweepAt, sweepMin) {
		n.sweep()
	}
}

// sweep drops the connections that are closed. n.mu is held.
func (n *nodeConns) sweep() {
	n.count = 0
	for to, conns := range n.conns {
		n.conns[to] = slices.DeleteFunc(conns, socket.IsClosed)
		n.count += len(n.conns[to])
	}
	maps.DeleteFunc(n.conns, func(_ upstream.Target, conns []net.Conn) bool { return len(conns) == 0 })
	n.sweepAt = 2 * n.count
}

// hasAcknowledged reports whether a node's machine has acknowledged something on an open connection within some time.
func (n *nodeConns) hasAcknowledged(to upstream.Target, within time.Duration) bool {
	n.mu.Lock()
	conns := slices.Clone(n.conns[to])
	n.mu.Unlock()
	return slices.ContainsFunc(conns, func(conn net.Conn) bool {
		silence, err := socket.SinceLastAck(conn)
		return err == nil && silence <= within
	})
}

// ackDelayMax is how long after a keepalive probe its acknowledgement may arrive.
const ackDelayMax = time.Second

// HasAcknowledged reports whether a node's machine has acknowledged the last keepalive probe of any connection.
func (t *Transports) HasAcknowledged(to upstream.Target) bool {
	between := socket.KeepAliveInterval(t.nodeTimeouts().Vanished)
	return t.conns.hasAcknowledged(to, between+ackDelayMax)
}

package forward

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/dataplane/internal/tracing"
	"github.com/stead-io/stead/internal/http/tunnel"
	"github.com/stead-io/stead/internal/routing"
)

// TunnelMovePolicy is what happens to a tunnel, an event stream or a gRPC call when its slot moves to another node.
type TunnelMovePolicy string

const (
	// OnMoveClose closes the tunnel, so that its client connects again and reaches the other node.
	OnMoveClose TunnelMovePolicy = "close"
	// OnMoveHold leaves the tunnel open until client or node close it.
	OnMoveHold TunnelMovePolicy = "hold"
)

// upgradedConn is a tunnel with the node and slot it belongs to.
type upgradedConn struct {
	*tunnel.Tunnel
	placement.Placement
	span *tracing.Tunnel // nil: not traced
}

// QuietFor implements nodehealth.Waiter.
func (c *upgradedConn) QuietFor(now time.Time) time.Duration { return now.Sub(c.LastFromNode()) }

// Abandon implements nodehealth.Waiter.
func (c *upgradedConn) Abandon() bool { return c.End(tunnel.Down) }

// tunnels are the connections that were upgraded to another protocol, such as WebSocket, and those of the TCP port.
type tunnels struct {
	onMove       TunnelMovePolicy
	total, moved atomic.Uint64

	mu      sync.Mutex
	open    map[*upgradedConn]struct{}
	closing bool // new tunnels are closed at once
}

func newTunnels(onMove TunnelMovePolicy) *tunnels {
	return &tunnels{onMove: onMove, open: make(map[*upgradedConn]struct{})}
}

// run runs a tunnel until it ends, and returns why it has.
func (t *tunnels) run(c *upgradedConn, routes *routing.RingHolder) tunnel.CloseReason {
	t.total.Add(1)
	if !t.add(c) {
		c.End(tunnel.Leaving)
	}
	t.closeIfMoved(c, routes.Ring()) // closeMoved may have seen this ring before the tunnel was added
	reason := c.Run()
	c.endSpan(reason)
	t.remove(c)
	c.LingerClose()
	return reason
}

// add returns false if the tunnel must be closed.
func (t *tunnels) add(c *upgradedConn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[c] = struct{}{}
	return !t.closing
}

func (t *tunnels) remove(c *upgradedConn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, c)
}

// closeIfMoved closes a tunnel whose slot has moved, unless OnMoveHold is configured.
func (t *tunnels) closeIfMoved(c *upgradedConn, ring *routing.Ring) {
	if t.onMove == OnMoveClose && c.HasMoved(ring) && c.End(tunnel.Moved) {
		t.moved.Add(1)
	}
}

// closeMoved closes the tunnels whose slots have moved.
func (t *tunnels) closeMoved(ring *routing.Ring) {
	t.forEach(func(c *upgradedConn) { t.closeIfMoved(c, ring) })
}

// closeAll closes all tunnels, including later ones.
func (t *tunnels) closeAll() {
	t.mu.Lock()
	t.closing = true
	t.mu.Unlock()
	t.forEach(func(c *upgradedConn) { c.End(tunnel.Leaving) })
}

func (t *tunnels) forEach(do func(*upgradedConn)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.open {
		do(c)
	}
}

// count returns the number of open tunnels.
func (t *tunnels) count() float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return float64(len(t.open))
}

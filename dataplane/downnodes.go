package dataplane

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/http/tunnel"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

const (
	// downSilenceMax is how long a node that is down may be silent before the proxy stops waiting for it, if another node has
	// the slot. Responses that are on their way arrive in this time.
	downSilenceMax = nodeconns.PingTimeout
	// pingInterval is the time between two pings of a node that is down, and for which requests wait.
	pingInterval = time.Second
	// searchInterval is the time between two searches for requests that wait for nodes that are down.
	searchInterval = 250 * time.Millisecond
	// searchTime is how long the search goes on after the last one that found any. Requests that were routed by an
	// earlier ring may still be sent to the node.
	searchTime = 30 * time.Second
)

// downNodes ends the wait for nodes that are down and silent: requests are sent to the new primary or fail, streams and
// tunnels end. A node can be down in the ring, and yet serve requests: if only the control plane cannot reach it, or if it
// is shutting down. So the proxy pings it, and leaves its requests alone as long as it responds.
//
// A node that fails this proxy's checks is treated alike, because its slots fail over while it stays up.
//
// It costs nothing while no node is down: requests are found through their clients' connections.
type downNodes struct {
	service *service
	ring    *routing.Ring // nil before the first
	targets map[upstream.Target]*downNode
	pings   sync.WaitGroup
	pinged  chan pingResult
}

// downNode is a node that was in the ring and is now down, has another address, or is gone.
type downNode struct {
	waiting     time.Time // when requests or tunnels were last found
	speaksHTTP  bool      // it had a request, or a connection that began with one
	pinging     bool
	nextPing    time.Time
	silentSince time.Time // zero: it has responded to the last ping, or there was none
	abandoned   int       // requests and tunnels of the current search
}

type pingResult struct {
	to       upstream.Target
	sent     time.Time
	responds bool
}

func newDownNodes(s *service) *downNodes {
	return &downNodes{service: s, targets: make(map[upstream.Target]*downNode), pinged: make(chan pingResult)}
}

// watch follows the ring until the context ends.
func (d *downNodes) watch(ctx context.Context) {
	defer d.pings.Wait()
	changed := d.service.routes.Ready()
	for {
		var tick <-chan time.Time
		if len(d.targets) > 0 {
			tick = time.After(searchInterval)
		}
		select {
		case <-changed:
			ring := d.service.routes.Ring()
			d.update(ring, time.Now())
			changed = ring.Superseded
		case result := <-d.pinged:
			d.record(result)
		case <-tick:
		case <-ctx.Done():
			return
		}
		if len(d.targets) > 0 {
			d.search(ctx, time.Now())
		}
	}
}

// update finds the nodes that are no longer up in a new ring, and those that the proxy cannot reach.
func (d *downNodes) update(next *routing.Ring, now time.Time) {
	previous := d.ring
	d.ring = next
	unreached := targetsOf(d.service.routes.Ring(), d.service.links.unreached())
	for to := range d.targets {
		if isServing(next.View.Table, to) && !slices.Contains(unreached, to) {
			delete(d.targets, to)
		}
	}
	for _, to := range unreached {
		if d.targets[to] == nil {
			d.targets[to] = &downNode{waiting: now}
		}
	}
	if previous == nil {
		return
	}
	nodes := next.View.Table.Nodes
	for i, node := range previous.View.Table.Nodes {
		if node.ID == "" || node.Status == ring.StatusDown || i < len(nodes) && nodes[i] == node {
			continue
		}
		if to := placement.TargetOf(node); !isServing(next.View.Table, to) {
			d.targets[to] = &downNode{waiting: now}
		}
	}
}

// isServing reports whether a node is in the table, at this address, and not down.
func isServing(table *ring.Table, to upstream.Target) bool {
	node, listed := table.Node(table.IndexOf(to.Node))
	return listed && node.Address == to.Address && node.Status != ring.StatusDown
}

// search finds the requests and tunnels at these nodes, abandons those whose node does not respond, and pings the nodes.
func (d *downNodes) search(ctx context.Context, now time.Time) {
	d.service.eachAttempt(func(a *attempt) {
		d.check(&a.Placement, now, func() time.Duration { return a.quietFor(now) }, a.abandon)
	})
	d.service.tunnels.forEach(func(c *upgradedConn) {
		d.check(&c.Placement, now, func() time.Duration { return now.Sub(c.LastFromNode()) }, func() bool { return c.End(tunnel.Down) })
	})
	for to, node := range d.targets {
		if node.abandoned > 0 {
			d.service.logger.Warn("node is down and does not respond; requests no longer wait for it",
				"node", to.Node, "address", to.Address, "requests", node.abandoned)
			node.abandoned = 0
		}
		switch {
		case now.Sub(node.waiting) > searchTime:
			delete(d.targets, to)
		case node.waiting.Equal(now) && !node.pinging && !now.Before(node.nextPing):
			d.ping(ctx, to, node, now)
		}
	}
}

// check abandons a request or tunnel if its node is down and has been silent for too long. That is downSilenceMax if another
// node can serve it. Otherwise it is the time that a node has for a response: the node may come back.
func (d *downNodes) check(at *placement.Placement, now time.Time, quietFor func() time.Duration, abandon func() bool) {
	node := d.targets[at.Node]
	if node == nil {
		return
	}
	node.waiting, node.speaksHTTP = now, node.speaksHTTP || !at.IsTCP
	limit := downSilenceMax
	if !at.IsReplaced(d.ring) {
		limit = max(d.service.settings.current().Deadline, downSilenceMax)
	}
	quiet := quietFor()
	if !node.silentSince.IsZero() && min(quiet, now.Sub(node.silentSince)) >= limit && abandon() {
		node.abandoned++
	}
}

// ping sends a request to a node in a separate goroutine, to find out whether it responds.
func (d *downNodes) ping(ctx context.Context, to upstream.Target, node *downNode, now time.Time) {
	node.pinging, node.nextPing = true, now.Add(pingInterval)
	responds := d.service.transports.RespondsToTCP
	if node.speaksHTTP {
		responds = d.service.transports.Responds
	}
	d.pings.Go(func() {
		result := pingResult{to: to, sent: now, responds: responds(to)}
		select {
		case d.pinged <- result:
		case <-ctx.Done():
		}
	})
}

func (d *downNodes) record(result pingResult) {
	node := d.targets[result.to]
	switch {
	case node == nil:
		return
	case result.responds:
		node.silentSince = time.Time{}
	case node.silentSince.IsZero():
		node.silentSince = result.sent
	}
	node.pinging = false
}

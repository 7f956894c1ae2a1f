package nodehealth

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

const (
	// DownSilenceMax is how long a node that is down may be silent before the proxy stops waiting for it, if another node has
	// the slot. Responses that are on their way arrive in this time.
	DownSilenceMax = nodeconns.PingTimeout
	// pingInterval is the time between two pings of a node that is down, and for which requests wait.
	pingInterval = time.Second
	// SearchInterval is the time between two searches for requests that wait for nodes that are down.
	SearchInterval = 250 * time.Millisecond
	// searchTime is how long the search goes on after the last one that found any. Requests that were routed by an
	// earlier ring may still be sent to the node.
	searchTime = 30 * time.Second
)

// Waiter is a request or a tunnel that is at a node.
type Waiter interface {
	// At returns its node and slot.
	At() *placement.Placement
	// QuietFor returns for how long nothing has arrived from the node.
	QuietFor(now time.Time) time.Duration
	// Abandon ends it, and reports whether it has. It does not if it has ended already, or if a response has begun since QuietFor.
	Abandon() bool
}

// DownNodesConfig has what WatchDownNodes needs of a service.
type DownNodesConfig struct {
	Routes     *routing.Follower
	Links      *Links
	Transports *nodeconns.Transports
	// EachWaiter calls a function for each request and tunnel of the service.
	EachWaiter func(func(Waiter))
	// Deadline returns how long a node has for a response.
	Deadline func() time.Duration
	Logger   *slog.Logger
}

// downNodes ends the wait for nodes that are down and silent: requests are sent to the new primary or fail, streams and
// tunnels end. A node can be down in the ring, and yet serve requests: if only the control plane cannot reach it, or if it
// is shutting down. So the proxy pings it, and leaves its requests alone as long as it responds.
//
// A node that fails this proxy's checks is treated alike, because its slots fail over while it stays up.
//
// It costs nothing while no node is down: requests are found through their clients' connections.
type downNodes struct {
	DownNodesConfig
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

// WatchDownNodes follows the ring, and ends the wait for silent nodes, until the context ends.
func WatchDownNodes(ctx context.Context, config DownNodesConfig) {
	d := &downNodes{DownNodesConfig: config, targets: make(map[upstream.Target]*downNode), pinged: make(chan pingResult)}
	defer d.pings.Wait()
	changed := d.Routes.Ready()
	for {
		var tick <-chan time.Time
		if len(d.targets) > 0 {
			tick = time.After(SearchInterval)
		}
		select {
		case <-changed:
			ring := d.Routes.Ring()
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
	unreached := targetsOf(d.Routes.Ring(), d.Links.unreached())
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
	d.EachWaiter(func(w Waiter) { d.check(w, now) })
	for to, node := range d.targets {
		if node.abandoned > 0 {
			d.Logger.Warn("node is down and does not respond; requests no longer wait for it",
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

// check abandons a request or tunnel if its node is down and has been silent for too long. That is DownSilenceMax if another
// node can serve it. Otherwise it is the time that a node has for a response: the node may come back.
func (d *downNodes) check(w Waiter, now time.Time) {
	at := w.At()
	node := d.targets[at.Node]
	if node == nil {
		return
	}
	node.waiting, node.speaksHTTP = now, node.speaksHTTP || !at.IsTCP
	limit := DownSilenceMax
	if !at.IsReplaced(d.ring) {
		limit = max(d.Deadline(), DownSilenceMax)
	}
	quiet := w.QuietFor(now)
	if !node.silentSince.IsZero() && min(quiet, now.Sub(node.silentSince)) >= limit && w.Abandon() {
		node.abandoned++
	}
}

// ping sends a request to a node in a separate goroutine, to find out whether it responds.
func (d *downNodes) ping(ctx context.Context, to upstream.Target, node *downNode, now time.Time) {
	node.pinging, node.nextPing = true, now.Add(pingInterval)
	responds := d.Transports.RespondsToTCP
	if node.speaksHTTP {
		responds = d.Transports.Responds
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

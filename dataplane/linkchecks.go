package dataplane

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/api/upstream"
)

// ordersLife is how long the response to a beat counts. Without a leader, the proxy checks nothing, and is not cut off.
const ordersLife = 2 * time.Second

// linkChecks finds out whether the proxy can reach the nodes that the leader asks about. From the results of all proxies, the leader
// decides who is cut off.
type linkChecks struct {
	orders  atomic.Pointer[linkOrders]
	results atomic.Pointer[api.LinkChecks] // of the last round; nil: none is asked for
	asked   chan struct{}                  // holds a token after a response has asked for checks
}

// linkOrders is what the last response to a beat has said.
type linkOrders struct {
	check    []api.NodeID
	cutOff   string
	received time.Time
}

func newLinkChecks() *linkChecks { return &linkChecks{asked: make(chan struct{}, 1)} }

// hear takes the orders from the response to a beat.
func (c *linkChecks) hear(response api.ProxyBeatResponse, now time.Time) {
	orders := &linkOrders{cutOff: response.CutOff, received: now}
	if response.Check != nil {
		orders.check = response.Check.Nodes
	}
	c.orders.Store(orders)
	if len(orders.check) == 0 {
		return
	}
	select {
	case c.asked <- struct{}{}:
	default: // a round is due already
	}
}

// unreached returns the nodes that have failed the last round of checks.
func (c *linkChecks) unreached() []api.NodeID {
	results := c.results.Load()
	if results == nil {
		return nil
	}
	return results.Unreached
}

// current returns the orders that still count.
func (c *linkChecks) current(now time.Time) linkOrders {
	orders := c.orders.Load()
	if orders == nil || now.Sub(orders.received) > ordersLife {
		return linkOrders{}
	}
	return *orders
}

// cutOff returns why the leader says that this proxy is cut off; "" if it does not.
func (c *linkChecks) cutOff() string { return c.current(time.Now()).cutOff }

// checkLinks runs rounds of checks whenever the leader asks for them, until the context ends.
func (p *Proxy) checkLinks(ctx context.Context) {
	for {
		select {
		case <-p.links.asked:
		case <-ctx.Done():
			return
		}
		var responses map[api.NodeID]uint64
		for ctx.Err() == nil {
			nodes := p.links.current(time.Now()).check
			if len(nodes) == 0 {
				break
			}
			responses = p.checkRound(ctx, nodes, responses)
		}
		p.links.results.Store(nil)
	}
}

// checkRound checks the nodes once, and takes api.LinkCheckInterval. It returns how many responses each has sent so far. A node that has
// sent one since the round before needs no new connection.
func (p *Proxy) checkRound(ctx context.Context, nodes []api.NodeID, before map[api.NodeID]uint64) (responses map[api.NodeID]uint64) {
	ctx, cancel := context.WithTimeout(ctx, api.LinkCheckInterval)
	defer cancel()
	targets := p.targetsOf(nodes)
	responses = make(map[api.NodeID]uint64, len(targets))
	passed := make([]bool, len(targets))
	var running sync.WaitGroup
	for i, to := range targets {
		responses[to.Node] = p.metrics.nodes.of(to.Node).responded()
		earlier, isKnown := before[to.Node]
		hasResponded := isKnown && responses[to.Node] > earlier
		running.Go(func() { passed[i] = hasResponded || p.accepts(ctx, to) })
	}
	running.Wait()

	results := &api.LinkChecks{}
	for i, to := range targets {
		if passed[i] {
			results.Reached = append(results.Reached, to.Node)
		} else {
			results.Unreached = append(results.Unreached, to.Node)
		}
	}
	p.links.results.Store(results)
	<-ctx.Done()
	return responses
}

// targetsOf returns those of the nodes that are in the proxy's ring.
func (p *Proxy) targetsOf(nodes []api.NodeID) (targets []upstream.Target) {
	current := p.routes.Ring()
	if current == nil {
		return nil
	}
	table := current.View.Table
	for _, id := range nodes {
		if node, isListed := table.Node(table.IndexOf(id)); isListed {
			targets = append(targets, targetOf(node))
		}
	}
	return targets
}

// accepts reports whether a node's machine accepts a connection. It completes the TLS handshake if it can, because a node logs one that
// breaks off. A proxy that has run out of a resource accuses no node.
func (p *Proxy) accepts(ctx context.Context, to upstream.Target) bool {
	var isAccepted atomic.Bool
	conn, err := p.dialTarget(transport.OnAccepted(ctx, func() { isAccepted.Store(true) }), to)
	if err != nil {
		return isAccepted.Load() || isLocalError(err)
	}
	_ = conn.Close() // nothing was sent
	return true
}

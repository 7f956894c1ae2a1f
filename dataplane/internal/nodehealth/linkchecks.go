package nodehealth

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/nodestats"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// ordersLife is how long the response to a beat counts. Without a leader, the proxy checks nothing, and is not cut off.
const ordersLife = 2 * time.Second

// Links finds out whether the proxy can reach the nodes that the leader asks about. From the results of all proxies, the leader
// decides who is cut off.
type Links struct {
	orders  atomic.Pointer[linkOrders]
	Results atomic.Pointer[api.LinkChecks] // of the last round; nil: none is asked for
	asked   chan struct{}                  // holds a token after a response has asked for checks
}

// linkOrders is what the last response to a beat has said.
type linkOrders struct {
	check    []api.NodeID
	cutOff   string
	received time.Time

	keepsFloating bool // see api.ProxyBeatResponse
}

// NewLinks returns links without orders.
func NewLinks() *Links { return &Links{asked: make(chan struct{}, 1)} }

// Hear takes the orders from the response to a beat.
func (c *Links) Hear(response api.ProxyBeatResponse, now time.Time) {
	orders := &linkOrders{cutOff: response.CutOff, keepsFloating: response.KeepsFloating, received: now}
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

// Report returns the results of the last round, or nil if the leader asks for none.
func (c *Links) Report() *api.LinkChecks { return c.Results.Load() }

// unreached returns the nodes that have failed the last round of checks.
func (c *Links) unreached() []api.NodeID {
	results := c.Results.Load()
	if results == nil {
		return nil
	}
	return results.Unreached
}

// current returns the orders that still count.
func (c *Links) current(now time.Time) linkOrders {
	orders := c.orders.Load()
	if orders == nil || now.Sub(orders.received) > ordersLife {
		return linkOrders{}
	}
	return *orders
}

// CutOff returns why the leader says that this proxy is cut off; "" if it does not.
func (c *Links) CutOff() string { return c.current(time.Now()).cutOff }

// YieldsFloating reports whether this proxy is cut off, and another one can take its floating addresses.
func (c *Links) YieldsFloating() bool {
	orders := c.current(time.Now())
	return orders.cutOff != "" && !orders.keepsFloating
}

// LinkChecker runs the checks that Links has orders for.
type LinkChecker struct {
	Links      *Links
	Routes     *routing.Follower
	Transports *nodeconns.Transports
	Nodes      *nodestats.Metrics
}

// Run runs rounds of checks whenever the leader asks for them, until the context ends.
func (l *LinkChecker) Run(ctx context.Context) {
	for {
		select {
		case <-l.Links.asked:
		case <-ctx.Done():
			return
		}
		l.runRounds(ctx)
	}
}

// runRounds checks nodes for as long as the leader asks for that.
func (l *LinkChecker) runRounds(ctx context.Context) {
	var checks []*nodeCheck
	for ctx.Err() == nil {
		nodes := l.Links.current(time.Now()).check
		if len(nodes) == 0 {
			break
		}
		checks = l.renewChecks(ctx, checks, targetsOf(l.Routes.Ring(), nodes))
		l.runRound(ctx, checks)
	}
	l.Links.Results.Store(nil)
	for _, check := range checks {
		check.end()
	}
}

// renewChecks returns a check for each target. It keeps those that are running, and ends those that are no longer asked for.
func (l *LinkChecker) renewChecks(ctx context.Context, running []*nodeCheck, targets []upstream.Target) (checks []*nodeCheck) {
	unwanted := make(map[upstream.Target]*nodeCheck, len(running))
	for _, check := range running {
		unwanted[check.to] = check
	}
	for _, to := range targets {
		check := unwanted[to]
		delete(unwanted, to)
		if check == nil {
			check = l.newNodeCheck(ctx, to)
		}
		checks = append(checks, check)
	}
	for _, check := range unwanted {
		check.end()
	}
	return checks
}

// runRound checks each node once, and takes api.LinkCheckInterval.
func (l *LinkChecker) runRound(ctx context.Context, checks []*nodeCheck) {
	round, cancel := context.WithTimeout(ctx, api.LinkCheckInterval)
	defer cancel()
	found := make([]checkResult, len(checks))
	var running sync.WaitGroup
	for i, check := range checks {
		running.Go(func() { found[i] = check.run(round) })
	}
	running.Wait()

	results := &api.LinkChecks{}
	for i, check := range checks {
		switch found[i] {
		case checkPassed:
			results.Reached = append(results.Reached, check.to.Node)
			if check.isServing() {
				results.Served = append(results.Served, check.to.Node)
			}
		case checkFailed:
			results.Unreached = append(results.Unreached, check.to.Node)
		}
	}
	l.Links.Results.Store(results)
	<-round.Done()
}

// targetsOf returns those of the nodes that are in a ring, which may be nil.
func targetsOf(current *routing.Ring, nodes []api.NodeID) (targets []upstream.Target) {
	if current == nil {
		return nil
	}
	table := current.View.Table
	for _, id := range nodes {
		if node, isListed := table.Node(table.IndexOf(id)); isListed {
			targets = append(targets, placement.TargetOf(node))
		}
	}
	return targets
}

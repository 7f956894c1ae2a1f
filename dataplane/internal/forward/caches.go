package forward

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// In a cluster of caches, any node can serve any key. So the proxy chooses among the nodes itself, and does not wait for a new ring when
// one fails. The nodes of a stateless service are treated in the same way.
const (
	// cacheSendsMax is how many caches get one request at most. A request that ends a cache must not end them all.
	// Limit (requests): the caches that get one request, so that a bad request cannot end them all.
	cacheSendsMax = 2
	// cacheBreakDelay is the pause after a broken connection. Other processes may be ending at the same moment, and still accept requests.
	cacheBreakDelay = 25 * time.Millisecond
	// cacheDialTimeout is how long the first attempts of a request wait for a connection, if there are other nodes.
	cacheDialTimeout = time.Second
)

// cacheRoute is the way of a request among the caches. It is empty in other clusters.
type cacheRoute struct {
	tier     *caches.Tier
	node     *caches.Node // that the request is routed to
	workedOn *caches.Node // that counts the request as its load, or nil
	copies   int          // over how many nodes the key is spread; 0: not counted yet
	failed   []api.NodeID // nodes to leave out
	sends    int          // attempts that a node may have run
	needsOwn bool         // the request stores the key, or another node than its own has not found it
}

// chooseCache chooses the node for a request with a slot in d.headers, or without a key.
func (d *destination) chooseCache(isSpreadable bool, now time.Time) *api.Problem {
	c, key, slot := &d.cache, d.headers.Key, d.headers.Slot
	c.tier = d.handler.Caches.Tier(d.ring.View)
	if key == nil {
		slot = api.Slot(d.handler.nextNode.Add(1) % uint64(d.ring.View.Table.Bits.Slots()))
	}
	if c.copies == 0 && key != nil && isSpreadable {
		c.copies = c.tier.Copies(d.ring.View.Hash(key), now)
	}
	node := c.tier.Choose(slot, max(c.copies, 1), c.failed, now)
	if c.needsOwn {
		node = cmp.Or(c.own(slot), node)
	}
	if node == nil {
		return d.noCacheLeft(slot)
	}
	d.goToCache(node)
	return nil
}

// chooseStateless chooses the node for a request of a stateless service. The node gets no epoch, because it stores nothing.
func (d *destination) chooseStateless(now time.Time) *api.Problem {
	c := &d.cache
	c.tier = d.handler.Caches.Tier(d.ring.View)
	node := c.tier.ChooseAny(d.handler.nextNode.Add(1), c.failed, now)
	if node == nil && len(c.failed) == 0 {
		return d.noNodeUp()
	}
	if node == nil {
		return d.ownerDown()
	}
	c.node, d.node = node, node.Node
	return nil
}

// own returns the cache that has what clients have stored in a slot, or nil if that cannot be asked.
func (c *cacheRoute) own(slot api.Slot) *caches.Node {
	node := c.tier.Primary(slot)
	if node == nil || node.Status == ring.StatusDown || node.Hangs() || slices.Contains(c.failed, node.ID) {
		return nil
	}
	return node
}

// asksOwnCache reports whether a response is a 404 that the key's own cache may correct. A cache without an origin has only what it was given.
func (d *delivery) asksOwnCache(head *wire.Response) bool {
	c, headers := &d.route.cache, &d.route.headers
	if head.Status != 404 || c.tier == nil || c.needsOwn || headers.Key == nil || !d.client.head.IsSafe() || d.bodyLost() {
		return false
	}
	own := c.own(headers.Slot)
	c.needsOwn = own != nil && own != c.node
	return c.needsOwn
}

func (d *destination) goToCache(node *caches.Node) {
	d.cache.node, d.node, d.headers.CacheEpoch = node, node.Node, node.Epoch
}

func (d *destination) noCacheLeft(slot api.Slot) *api.Problem {
	primary := d.cache.tier.Primary(slot)
	if primary == nil {
		return d.ring.Unassigned(slot)
	}
	d.node = primary.Node
	return d.ownerDown()
}

// isSpreadable reports whether the request may go to any copy of a hot key. Sockets and streams of one key belong on one node.
func (r *route) isSpreadable() bool {
	isRead := string(r.client.head.Method) == "GET" || r.client.head.IsHead()
	return isRead && !r.client.classify(r.handler.limits.Load().LongRunningPaths).is
}

// isStoring reports whether the request may change an entry that only the key's own cache has.
func (r *route) isStoring() bool {
	return string(r.client.head.Method) == "PUT" || string(r.client.head.Method) == "DELETE"
}

// beginAtCache prepares an attempt, and counts it as load of its node, unless it only waits for news.
func (d *delivery) beginAtCache(now time.Time) {
	c := &d.route.cache
	d.route.endAtCache()
	d.request.SendOnce, d.request.DialTimeout = true, c.dialTimeout()
	d.request.Fresh = c.sends > 0 // the first attempt may have met a dead idle connection, and the last one must not
	if !d.longRunning.is || !d.client.head.IsSafe() {
		c.workedOn = c.node
		c.workedOn.Begin(now)
	}
}

// DialTimeout returns how long the next attempt waits for a connection, or 0 for the usual time.
func (c *cacheRoute) dialTimeout() time.Duration {
	if c.tier != nil && len(c.failed) < min(cacheSendsMax, c.tier.Serving()-1) {
		return cacheDialTimeout
	}
	return 0
}

// endAtCache ends the load of a request. That of a read ends with the head of its response, because the client sets the pace of the rest.
func (r *route) endAtCache() {
	if r.cache.workedOn != nil {
		r.cache.workedOn.End()
		r.cache.workedOn = nil
	}
}

// retryNextCache routes a request to another node at once. If all have failed, it waits for one as in any cluster.
func (r *redial) retryNextCache() *api.Problem {
	r.to.cache.failed = append(r.to.cache.failed, r.to.node.ID)
	if r.sender.bodyLost() || !time.Now().Before(*r.deadline) {
		return r.to.ownerDown()
	}
	if r.sender.reroute() == nil {
		return nil
	}
	r.to.cache.failed = r.to.cache.failed[:0]
	if !r.awaitNode() {
		return r.to.ownerDown()
	}
	return r.sender.reroute()
}

// leavesBrokenCache reports whether a request goes to another node after a failure at a cache that may have run it.
func (s *retryState) leavesBrokenCache(failure *upstream.Failure) bool {
	switch failure.Stage {
	case upstream.BadResponse, upstream.NoResponse, upstream.NodeDown:
		s.route.cache.sends++
		return s.delivery.mayRepeat() && !errors.As(failure.Err, new(wire.SyntaxError)) && s.wait(cacheBreakDelay, nil)
	default:
		return false
	}
}

// checkSidecar turns the response of a sidecar whose cache has failed into the failure that the proxy would have seen without the sidecar.
func (d *delivery) checkSidecar(response upstream.Response) (upstream.Response, error) {
	failure := &upstream.Failure{Stage: upstream.NotConnected}
	code := api.ParseRefusal(string(steadField(&response.Head().Head, api.HeaderRefusal)), "").Code
	switch code {
	case api.CodeServiceUnhealthy, api.CodeDraining:
	case api.CodeOwnerFailed:
		failure.Stage = upstream.NoResponse
	default:
		return response, nil
	}
	d.closeRefused(response)
	failure.Err = fmt.Errorf("its sidecar responds with %s", code)
	return nil, failure
}

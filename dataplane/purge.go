package dataplane

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/internal/http/upstream"
)

// purgeBodyMax is how much of a node's response to a purge the proxy reads, so that it can use the connection again.
const purgeBodyMax = 64 << 10

// isPurge reports whether the request goes to all nodes. Any of them may have a copy of any key.
func (r *route) isPurge() bool {
	return r.ring.View.Settings.Cache && api.IsPurge(string(r.client.head.Method))
}

// purge sends a request to one cache after another. It succeeds only if every node that is not down has taken it, and no node that is down
// has a slot. So a node that misses a purge has another api.HeaderCacheEpoch before it gets requests again.
type purge struct {
	handler  *handler
	client   *clientRequest
	route    *route
	delivery *delivery
	relay    func(upstream.Response) // to the client

	retry  retryState
	visits map[purgeTarget]*purgeVisit
}

// purgeTarget is a node while it has one cache epoch.
type purgeTarget struct {
	upstream.Target
	epoch api.Epoch
}

// purgeVisit is what has come of the purge at one node.
type purgeVisit struct {
	status      int // 0: there was no response
	sends       int
	isUnreached bool // the last attempt could not connect
}

// purgeAll responds to a purge, or returns why it has failed.
func (x *exchange) purgeAll() *api.Problem {
	if problem := x.delivery.preparePurge(); problem != nil {
		return problem
	}
	p := purge{
		handler: x.handler, client: &x.client, route: &x.route, delivery: &x.delivery, relay: x.relay,
		retry: x.newRetryState(), visits: make(map[purgeTarget]*purgeVisit),
	}
	p.retry.dialUntil, p.retry.dialDelay = x.delivery.deadline, dialDelayMin // a node that has vanished takes seconds to be down
	for {
		x.route.ring = x.handler.routes.Ring()
		x.route.cache.tier = x.handler.caches.Tier(x.route.ring.View)
		nodes := x.route.cache.tier.Nodes(x.route.headers.Slot)
		for _, node := range nodes {
			if isOver, problem := p.visit(node); isOver {
				return problem
			}
		}
		result, missed, mayPass := p.sumUp(nodes)
		switch {
		case x.handler.routes.Ring() != x.route.ring && time.Now().Before(p.retry.dialUntil): // the new ring may name other nodes
		case len(missed) == 0:
			x.respondWithPurged(result)
			return nil
		case !mayPass || !p.retry.awaitNode():
			return upstreamError(api.CodeOwnerFailed, "%d of %d nodes have taken the purge; %s", len(result.Nodes), len(nodes), describeMissed(missed))
		}
	}
}

// preparePurge reads the whole body, which every node gets.
func (d *delivery) preparePurge() *api.Problem {
	if problem := d.prepareBody(); problem != nil {
		return problem
	}
	if d.request.Body == nil {
		return nil
	}
	_, err := d.body.BufferAll(upstream.ShortBodyMax)
	if errors.Is(err, upstream.ErrBodyTooLarge) {
		d.client.conn.DisableKeepAlive()
		return api.NewProblem(api.CodeTooLarge, "the body of a purge has at most %d bytes", upstream.ShortBodyMax)
	}
	if err != nil {
		return d.client.failed(err)
	}
	return nil
}

func (p *purge) visitOf(node *caches.Node) *purgeVisit {
	to := purgeTarget{targetOf(node.Node), node.Epoch}
	if p.visits[to] == nil {
		p.visits[to] = new(purgeVisit)
	}
	return p.visits[to]
}

// visit sends the purge to a node, unless that is done or of no use. The purge is over if its client has gone, or if the first node to
// respond refuses it: the client then gets that response.
func (p *purge) visit(node *caches.Node) (isOver bool, _ *api.Problem) {
	visit := p.visitOf(node)
	if node.Status == ring.StatusDown || visit.status != 0 || visit.sends >= cacheSendsMax {
		return false, nil
	}
	p.route.goToCache(node)
	p.delivery.setDeadlines(p.handler.settings.current(), time.Now())
	response, err := p.delivery.attempt(targetOf(node.Node))
	if err != nil {
		stage := failureStage(err)
		visit.isUnreached = stage == upstream.NotConnected
		switch stage {
		case upstream.ClientGone, upstream.ClientFailed:
			return true, p.client.gone("the client closed its side of the connection before the response")
		case upstream.TimedOut:
			visit.sends = cacheSendsMax
		case upstream.NotConnected:
		default:
			visit.sends++
		}
		return false, nil
	}
	isFirst := !slices.ContainsFunc(slices.Collect(maps.Values(p.visits)), func(other *purgeVisit) bool { return other.status != 0 })
	visit.status = response.Head().Status
	if isFirst && visit.status/100 == 4 && !isTaken(visit.status) {
		p.relay(response)
		return true, nil
	}
	skipBody(response)
	return false, nil
}

// isTaken reports whether a status says that a cache no longer has what is purged. Caches say with 404 or 412 that they did not have it.
func isTaken(status int) bool { return status/100 == 2 || status == 404 || status == 412 }

func skipBody(response upstream.Response) {
	defer response.Close()
	for read := 0; read < purgeBodyMax; {
		piece, err := response.Next()
		if err != nil {
			return
		}
		read += len(piece)
	}
}

// sumUp returns what the nodes have done, and why some have missed the purge although they must not. mayPass says that a newer ring or
// another attempt could make up for all of them.
func (p *purge) sumUp(nodes []*caches.Node) (result api.PurgeResult, missed []string, mayPass bool) {
	result, mayPass = api.PurgeResult{Nodes: map[api.NodeID]int{}, Down: []api.NodeID{}}, true
	for _, node := range nodes {
		visit := p.visitOf(node)
		isDown := node.Status == ring.StatusDown || visit.isUnreached && visit.status == 0 && node.Status == ring.StatusDraining
		switch {
		case isTaken(visit.status):
			result.Nodes[node.ID] = visit.status
		case isDown && node.Slots == 0 && !p.handler.beats.isRingCurrent():
			missed = append(missed, fmt.Sprintf("%s was down, and no leader confirms that it still is", node.ID))
		case isDown && node.Slots == 0:
			result.Down = append(result.Down, node.ID)
		case visit.status != 0 && !isDown:
			missed, mayPass = append(missed, fmt.Sprintf("%s responded with %d", node.ID, visit.status)), false
		case isDown:
			missed = append(missed, fmt.Sprintf("%s is down, and has slots", node.ID))
		default:
			missed = append(missed, fmt.Sprintf("%s sent no response", node.ID))
		}
	}
	if len(result.Nodes)+len(missed) == 0 {
		missed = []string{"no node is up"}
	}
	return result, missed, mayPass
}

func describeMissed(missed []string) string {
	const namedMax = 5
	if more := len(missed) - namedMax; more > 0 {
		missed = append(missed[:namedMax], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(missed, ", ")
}

func (x *exchange) respondWithPurged(result api.PurgeResult) {
	body, _ := json.Marshal(result) // no field can fail
	x.response.writeOwn(200, api.TypeJSON, 0, append(body, '\n'))
	x.handler.metrics.countResponse(200)
}

package forward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/http/upstream"
)

const (
	// purgeHedge is how long the first cache has to take a purge alone. The number of caches that are asked doubles in each such time.
	purgeHedge = 300 * time.Millisecond
	// purgeRetry is the pause before a purge goes to a cache again, or the leader is asked again.
	purgeRetry = 50 * time.Millisecond
)

// isPurge reports whether the request goes to all nodes. Any of them may have a copy of any key.
func (r *route) isPurge() bool {
	settings := &r.ring.View.Settings
	return settings.Cache && !settings.IsStateless() && api.IsPurge(string(r.client.head.Method))
}

// purge sends a request to one cache, so that one who may not purge costs one request, and then to all others at once. It succeeds only if
// each node of the present ring has taken it, or will have another api.HeaderCacheEpoch before any proxy sends it a request again. All proxies
// must have the same epochs, because a cache may purge only what it has stored under one. A purge goes on if its client does not wait.
type purge struct {
	x      *exchange
	began  time.Time
	visits map[purgeTarget]*purgeVisit
	sends  *purgeSends

	isTaken  bool                // by any cache
	renewed  map[api.NodeID]bool // the leader has confirmed that the purge may pass these by
	obstacle string              // why it has not confirmed more
	askAgain time.Time
}

// purgeTarget is a node while it has one cache epoch.
type purgeTarget struct {
	upstream.Target
	epoch api.Epoch
}

// purgeVisit is what has come of the purge at one node.
type purgeVisit struct {
	status      int // 0: there was no response
	sends       int // that the node may have run
	isOpen      bool
	isUnreached bool // the last attempt could not connect
	knowsClock  bool
	notBefore   time.Time
}

// purgeAll responds to a purge, or returns why it has failed.
func (x *exchange) purgeAll() *api.Problem {
	if problem := x.delivery.preparePurge(); problem != nil {
		return problem
	}
	p := purge{x: x, began: time.Now(), visits: make(map[purgeTarget]*purgeVisit), sends: newPurgeSends(&x.delivery), renewed: make(map[api.NodeID]bool)}
	defer p.sends.end()
	ticker := time.NewTicker(purgeRetry)
	defer ticker.Stop()
	for {
		x.route.ring = x.handler.Routes.Ring()
		x.route.cache.tier = x.handler.Caches.Tier(x.route.ring.View)
		nodes, now := x.route.cache.tier.Nodes(x.route.headers.Slot), time.Now()
		p.visitDue(nodes, now)
		verdict := p.judge(nodes, now)
		switch {
		case len(verdict.missed) == 0 && x.route.ring != x.handler.Routes.Ring() && now.Before(x.delivery.deadline):
			continue // the new ring may have other nodes or epochs
		case len(verdict.missed) == 0:
			x.respondWithPurged(verdict.PurgeResult)
			return nil
		case verdict.isHopeless && !verdict.isUnfinished || !now.Before(x.delivery.deadline):
			return verdict.problem(len(nodes))
		}
		select {
		case send := <-p.sends.ended:
			if p.recordAll(send) {
				return nil
			}
		case <-x.route.ring.Superseded:
		case <-ticker.C:
		case <-x.handler.aborted:
			return verdict.problem(len(nodes))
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
	to := purgeTarget{placement.TargetOf(node.Node), node.Epoch}
	if p.visits[to] == nil {
		p.visits[to] = new(purgeVisit)
	}
	return p.visits[to]
}

// visitDue sends the purge to the nodes whose turn it is.
func (p *purge) visitDue(nodes []*caches.Node, now time.Time) {
	openMax := len(nodes) + len(p.sends.open)
	if !p.isTaken {
		openMax = 1 << min(now.Sub(p.began)/purgeHedge, 16)
	}
	for _, node := range nodes {
		visit := p.visitOf(node)
		if visit.isDue(node) && !now.Before(visit.notBefore) && len(p.sends.open) < openMax {
			p.sends.begin(node, visit)
		}
	}
}

func (v *purgeVisit) isDue(node *caches.Node) bool {
	return node.Status != ring.StatusDown && v.status == 0 && !v.isOpen && v.sends < cacheSendsMax
}

// recordAll records a result, and all others that have arrived. If a cache refuses the purge before any has taken it, the client gets
// that response.
func (p *purge) recordAll(send *purgeSend) (hasResponded bool) {
	for {
		if response := p.sends.record(send); response != nil {
			if hasResponded = !p.isTaken && send.visit.status/100 == 4; hasResponded {
				p.x.relay(response)
				return true
			}
			response.Close()
		}
		p.isTaken = p.isTaken || isTaken(send.visit.status)
		select {
		case send = <-p.sends.ended:
		default:
			return false
		}
	}
}

// isTaken reports whether a status says that a cache no longer has what is purged. Caches say with 404 or 412 that they did not have it.
func isTaken(status int) bool { return status/100 == 2 || status == 404 || status == 412 }

// purgeVerdict is how far a purge has come.
type purgeVerdict struct {
	api.PurgeResult
	missed       []string // why it has not succeeded
	isHopeless   bool     // no newer ring and no other attempt can make up for that
	isUnfinished bool     // a node has yet to get it, or to respond
}

func (p *purge) judge(nodes []*caches.Node, now time.Time) purgeVerdict {
	verdict := purgeVerdict{Nodes: map[api.NodeID]int{}, Down: []api.NodeID{}}
	miss := func(node *caches.Node, why string) { verdict.missed = append(verdict.missed, string(node.ID)+" "+why) }
	var unrenewed []api.NodeID
	for _, node := range nodes {
		visit := p.visitOf(node)
		isDown := node.Status == ring.StatusDown || visit.isUnreached && visit.status == 0 && node.Status == ring.StatusDraining
		switch {
		case isTaken(visit.status):
			verdict.Nodes[node.ID] = visit.status
		case isDown && node.Slots > 0:
			miss(node, "is down, and has slots")
		case isDown && node.CacheEpoch == 0 && !p.x.handler.Leader.IsRingCurrent(): // below api.CacheEpochLevel, its return renews its epoch
			miss(node, "was down, and no leader confirms that it still is")
		case isDown && node.CacheEpoch != 0 && !p.renewed[node.ID]:
			unrenewed = append(unrenewed, node.ID)
			fallthrough
		case isDown:
			verdict.Down = append(verdict.Down, node.ID)
		case visit.status != 0:
			miss(node, fmt.Sprint("responded with ", visit.status))
			verdict.isHopeless = true
		default:
			miss(node, "sent no response")
			verdict.isUnfinished = verdict.isUnfinished || !visit.isUnreached && (visit.isOpen || visit.isDue(node))
		}
	}
	if len(verdict.Nodes)+len(verdict.missed) == 0 {
		verdict.missed = []string{"no node is up"}
	}
	needsLeader := len(unrenewed) > 0 || !p.x.route.cache.tier.IsAgreed()
	if len(verdict.missed) == 0 && needsLeader && !p.renew(unrenewed, now) {
		verdict.missed = []string{p.obstacle}
	}
	return verdict
}

// renew has the leader give new epochs to the nodes that the purge passes by. It reports whether all proxies have the epochs of all nodes.
func (p *purge) renew(nodes []api.NodeID, now time.Time) bool {
	if now.Before(p.askAgain) || p.obstacle != "" && p.x.delivery.deadline.Sub(now) < purgeRetry {
		return false
	}
	ctx, cancel := context.WithDeadline(context.Background(), p.x.delivery.deadline)
	defer cancel()
	awaited, err := p.x.handler.Leader.AgreeOnEpochs(ctx, p.x.route.cache.tier, nodes)
	switch {
	case err != nil && (ctx.Err() == nil || p.obstacle == ""):
		p.obstacle = fmt.Sprintf("no leader confirms the epochs of the caches: %v", err)
	case err != nil:
	case len(awaited) > 0:
		p.obstacle = fmt.Sprintf("these proxies may still use outdated pages: %s (see stead proxies)", listSome(awaited))
	default:
		for _, id := range nodes {
			p.renewed[id] = true
		}
		return true
	}
	p.askAgain = time.Now().Add(max(purgeRetry, now.Sub(p.began)/4))
	return false
}

func (v purgeVerdict) problem(nodes int) *api.Problem {
	return upstreamError(api.CodeOwnerFailed, "%d of %d nodes have taken the purge; %s", len(v.Nodes), nodes, listSome(v.missed))
}

func listSome[T ~string](items []T) string {
	const namedMax = 5
	var named []string
	for _, item := range items[:min(len(items), namedMax)] {
		named = append(named, string(item))
	}
	if more := len(items) - namedMax; more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(named, ", ")
}

func (x *exchange) respondWithPurged(result api.PurgeResult) {
	body, _ := json.Marshal(result) // no field can fail
	x.response.writeOwn(200, api.TypeJSON, 0, append(body, '\n'))
	x.handler.metrics.countResponse(200)
}

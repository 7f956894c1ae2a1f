package dataplane

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/caches"
)

// watchCaches prepares for a time without a leader, until the context ends. It has the leader confirm the epochs, so that purges work in
// that time, and then finds the caches that hang. A leader's health checks know better: a cache may pass a ping on to a slow origin.
func (p *Proxy) watchCaches(ctx context.Context) {
	var awaited map[api.NodeID]uint64 // the caches for which requests have waited at the last look, with the number of their responses
	for {
		select {
		case <-time.After(pingInterval / 2):
		case <-ctx.Done():
			return
		}
		current := p.routes.Ring()
		if current == nil || !current.View.Settings.Cache {
			continue
		}
		tier := p.handler.caches.Tier(current.View)
		awaited = p.pingStalledCaches(tier, awaited)
		if !tier.IsAgreed() && p.beats.isRingCurrent() {
			asking, cancel := context.WithTimeout(ctx, beatTimeoutMax)
			_, _ = p.beats.agreeOnEpochs(asking, tier, nil) // a purge reports what is missing
			cancel()
		}
	}
}

// agreeOnEpochs has the leader renew the epochs of some caches, and returns the proxies that may lack the present epoch of any cache.
func (b *beats) agreeOnEpochs(ctx context.Context, tier *caches.Tier, passed []api.NodeID) ([]api.ProxyID, error) {
	response, err := b.control.PassCaches(ctx, b.id, api.PassedCaches{Version: tier.View.Table.Version, Nodes: passed})
	if err == nil && len(response.Awaited) == 0 {
		tier.MarkAgreed()
	}
	return response.Awaited, err
}

func (p *Proxy) pingStalledCaches(tier *caches.Tier, before map[api.NodeID]uint64) (awaited map[api.NodeID]uint64) {
	var pings sync.WaitGroup
	defer pings.Wait()
	awaited, hasLeader := make(map[api.NodeID]uint64), p.beats.isRingCurrent()
	for _, node := range tier.Nodes(0) {
		if hasLeader {
			node.ClearHanging()
			continue
		}
		responses, isAwaited := node.Progress()
		if isAwaited {
			awaited[node.ID] = responses
		}
		earlier, wasAwaited := before[node.ID]
		if isStalled := isAwaited && wasAwaited && responses == earlier; node.Slots > 0 && (isStalled || node.Hangs()) {
			pings.Go(func() { p.pingCache(node, responses) })
		}
	}
	return awaited
}

func (p *Proxy) pingCache(node *caches.Node, responses uint64) {
	if p.transports.responds(targetOf(node.Node)) {
		node.CountResponse()
	} else if now, _ := node.Progress(); now == responses && !node.Hangs() {
		node.MarkHanging()
		p.logger.Info("node does not respond; other nodes get its requests", "node", node.ID, "address", node.Address)
	}
}

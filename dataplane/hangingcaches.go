package dataplane

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/caches"
)

// watchCaches finds the caches that hang while there is no leader, until the context ends. A leader's health checks know better: a cache may
// pass a ping on to a slow origin.
func (p *Proxy) watchCaches(ctx context.Context) {
	var awaited map[api.NodeID]uint64 // the caches for which requests have waited at the last look, with the number of their responses
	for {
		select {
		case <-time.After(pingInterval / 2):
		case <-ctx.Done():
			return
		}
		if current := p.routes.Ring(); current != nil && current.View.Settings.Cache {
			awaited = p.pingStalledCaches(p.handler.caches.Tier(current.View), awaited)
		}
	}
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
		p.logger.Info("node does not respond; other caches get its requests", "node", node.ID, "address", node.Address)
	}
}

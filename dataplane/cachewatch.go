package dataplane

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/pace"
)

// watchCaches prepares for a time without a leader, until the context ends. It has the leader confirm the epochs, so that purges work in
// that time, and then finds the caches that hang. A leader's health checks know better: a cache may pass a ping on to a slow origin.
func (s *service) watchCaches(ctx context.Context) {
	var awaited map[api.NodeID]uint64 // the caches for which requests have waited at the last look, with the number of their responses
	for s.awaitCacheWork(ctx) && pace.Sleep(ctx, nodehealth.PingInterval/2) == nil {
		current := s.routes.Ring()
		if !current.View.Settings.Cache {
			continue
		}
		tier := s.handler.caches.Tier(current.View)
		awaited = s.pingStalledCaches(tier, awaited)
		if needsAgreement(tier) && s.leader.isRingCurrent() {
			asking, cancel := context.WithTimeout(ctx, beatTimeoutMax)
			_, _ = s.leader.agreeOnEpochs(asking, tier, nil) // a purge reports what is missing
			cancel()
		}
	}
}

// awaitCacheWork waits while the service has no caches, or a leader watches them. It returns false when the context has ended.
func (s *service) awaitCacheWork(ctx context.Context) bool {
	for {
		var lapsed <-chan time.Time
		changed := s.routes.Ready()
		if current := s.routes.Ring(); current != nil {
			changed = current.Superseded
			if current.View.Settings.Cache {
				tier := s.handler.caches.Tier(current.View)
				if !s.leader.isRingCurrent() || needsAgreement(tier) || slices.ContainsFunc(tier.Nodes(0), (*caches.Node).Hangs) {
					return true
				}
				lapsed = s.leader.lapsed.C
			}
		}
		select {
		case <-changed:
		case <-lapsed:
		case <-ctx.Done():
			return false
		}
	}
}

// needsAgreement reports whether purges lack the leader's word that all proxies have the epochs. A stateless service has no purges.
func needsAgreement(tier *caches.Tier) bool {
	return !tier.IsAgreed() && !tier.View.Settings.IsStateless()
}

func (s *service) pingStalledCaches(tier *caches.Tier, before map[api.NodeID]uint64) (awaited map[api.NodeID]uint64) {
	var pings sync.WaitGroup
	defer pings.Wait()
	awaited, hasLeader := make(map[api.NodeID]uint64), s.leader.isRingCurrent()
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
			pings.Go(func() { s.pingCache(node, responses) })
		}
	}
	return awaited
}

func (s *service) pingCache(node *caches.Node, responses uint64) {
	if s.transports.Responds(placement.TargetOf(node.Node)) {
		node.CountResponse()
	} else if now, _ := node.Progress(); now == responses && !node.Hangs() {
		node.MarkHanging()
		s.logger.Info("node does not respond; other nodes get its requests", "node", node.ID, "address", node.Address)
	}
}

// Package cachewatch keeps the caches of a service usable while the control plane has no leader. It knows whether a leader has lately
// confirmed the ring and the epochs of the caches, and without one it finds the caches that hang.
//
// It chooses no node: see package caches. It runs no timer for a service without caches, or while a leader watches them.
package cachewatch

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/routing"
)

const (
	// lookInterval is the time between two looks at the caches, while there is work.
	lookInterval = 500 * time.Millisecond
	// askTimeout limits a request to the leader.
	askTimeout = 2 * time.Second
)

// Watcher watches the caches of one service.
type Watcher struct {
	Routes     *routing.Follower
	Chooser    *caches.Chooser
	Leader     *Leader
	Transports *nodeconns.Transports
	Logger     *slog.Logger
}

// Run prepares for a time without a leader, until the context ends. It has the leader confirm the epochs, so that purges work in
// that time, and then finds the caches that hang. A leader's health checks know better: a cache may pass a ping on to a slow origin.
func (w *Watcher) Run(ctx context.Context) {
	var awaited map[api.NodeID]uint64 // the caches for which requests have waited at the last look, with the number of their responses
	for w.awaitCacheWork(ctx) && pace.Sleep(ctx, lookInterval) == nil {
		current := w.Routes.Ring()
		if !current.View.Settings.Cache {
			continue
		}
		tier := w.Chooser.Tier(current.View)
		awaited = w.pingStalledCaches(tier, awaited)
		if needsAgreement(tier) && w.Leader.IsRingCurrent() {
			asking, cancel := context.WithTimeout(ctx, askTimeout)
			_, _ = w.Leader.AgreeOnEpochs(asking, tier, nil) // a purge reports what is missing
			cancel()
		}
	}
}

// awaitCacheWork waits while the service has no caches, or a leader watches them. It returns false when the context has ended.
func (w *Watcher) awaitCacheWork(ctx context.Context) bool {
	for {
		var lapsed <-chan time.Time
		changed := w.Routes.Ready()
		if current := w.Routes.Ring(); current != nil {
			changed = current.Superseded
			if current.View.Settings.Cache {
				tier := w.Chooser.Tier(current.View)
				if !w.Leader.IsRingCurrent() || needsAgreement(tier) || slices.ContainsFunc(tier.Nodes(0), (*caches.Node).Hangs) {
					return true
				}
				lapsed = w.Leader.lapsed.C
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

func (w *Watcher) pingStalledCaches(tier *caches.Tier, before map[api.NodeID]uint64) (awaited map[api.NodeID]uint64) {
	var pings sync.WaitGroup
	defer pings.Wait()
	awaited, hasLeader := make(map[api.NodeID]uint64), w.Leader.IsRingCurrent()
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
			pings.Go(func() { w.pingCache(node, responses) })
		}
	}
	return awaited
}

func (w *Watcher) pingCache(node *caches.Node, responses uint64) {
	if w.Transports.Responds(placement.TargetOf(node.Node)) {
		node.CountResponse()
	} else if now, _ := node.Progress(); now == responses && !node.Hangs() {
		node.MarkHanging()
		w.Logger.Info("node does not respond; other nodes get its requests", "node", node.ID, "address", node.Address)
	}
}

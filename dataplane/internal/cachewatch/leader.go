package cachewatch

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/caches"
)

// confirmationLife is for how long the response to a beat shows that there is no newer ring.
const confirmationLife = 2 * time.Second

// Control is the part of a service's API that renews the epochs of caches.
type Control interface {
	PassCaches(context.Context, api.ProxyID, api.PassedCaches) (api.PassedCachesResponse, error)
}

// Leader is what the purges of a service need from the leader of the control plane.
type Leader struct {
	id      api.ProxyID
	control Control

	ringConfirmed atomic.Pointer[time.Time] // when the last beat began whose response named the proxy's own ring
	lapsed        *time.Timer               // fires when IsRingCurrent becomes false
}

// NewLeader returns a leader that has confirmed nothing yet.
func NewLeader(id api.ProxyID, members Control) *Leader {
	return &Leader{id: id, control: members, lapsed: time.NewTimer(confirmationLife)}
}

// ConfirmRing records that the response to a beat, which began at some time, has named the proxy's own ring.
func (l *Leader) ConfirmRing(began time.Time) {
	l.ringConfirmed.Store(&began)
	l.lapsed.Reset(confirmationLife - time.Since(began))
}

// IsRingCurrent reports whether the leader has lately confirmed that there is no newer ring.
func (l *Leader) IsRingCurrent() bool {
	confirmed := l.ringConfirmed.Load()
	return confirmed != nil && time.Since(*confirmed) < confirmationLife
}

// AgreeOnEpochs has the leader renew the epochs of some caches, and returns the proxies that may lack the present epoch of any cache.
func (l *Leader) AgreeOnEpochs(ctx context.Context, tier *caches.Tier, passed []api.NodeID) ([]api.ProxyID, error) {
	response, err := l.control.PassCaches(ctx, l.id, api.PassedCaches{Version: tier.View.Table.Version, Nodes: passed})
	if err == nil && len(response.Awaited) == 0 {
		tier.MarkAgreed()
	}
	return response.Awaited, err
}

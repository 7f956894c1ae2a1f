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

// Leader is what the purges and sessions of a service need from the leader of the control plane.
type Leader struct {
	id      api.ProxyID
	control Control

	confirmed atomic.Pointer[confirmation] // the last one
	lapsed    *time.Timer                  // fires when IsRingCurrent becomes false
}

// confirmation is a beat whose response has named the proxy's own ring.
type confirmation struct {
	began    time.Time
	isReal   bool          // false: it only stands for the start of the service
	replaced chan struct{} // closed with the next one
}

// NewLeader returns a leader that has confirmed nothing yet.
func NewLeader(id api.ProxyID, members Control) *Leader {
	l := &Leader{id: id, control: members, lapsed: time.NewTimer(confirmationLife)}
	l.confirmed.Store(&confirmation{began: time.Now(), replaced: make(chan struct{})})
	return l
}

// ConfirmRing records that the response to a beat, which began at some time, has named the proxy's own ring.
func (l *Leader) ConfirmRing(began time.Time) {
	earlier := l.confirmed.Swap(&confirmation{began: began, isReal: true, replaced: make(chan struct{})})
	close(earlier.replaced)
	l.lapsed.Reset(confirmationLife - time.Since(began))
}

// IsRingCurrent reports whether the leader has lately confirmed that there is no newer ring.
func (l *Leader) IsRingCurrent() bool {
	last := l.confirmed.Load()
	return last.isReal && time.Since(last.began) < confirmationLife
}

// AwaitConfirmation reports whether a beat that began after some time has confirmed the ring. It waits for one until the last
// confirmation lapses, or one of the channels is closed.
func (l *Leader) AwaitConfirmation(after time.Time, superseded, aborted <-chan struct{}) bool {
	for {
		last := l.confirmed.Load()
		if last.isReal && last.began.After(after) {
			return true
		}
		select {
		case <-last.replaced:
			continue
		case <-time.After(confirmationLife - time.Since(last.began)):
		case <-superseded:
		case <-aborted:
		}
		return false
	}
}

// AgreeOnEpochs has the leader renew the epochs of some caches, and returns the proxies that may lack the present epoch of any cache.
func (l *Leader) AgreeOnEpochs(ctx context.Context, tier *caches.Tier, passed []api.NodeID) ([]api.ProxyID, error) {
	response, err := l.control.PassCaches(ctx, l.id, api.PassedCaches{Version: tier.View.Table.Version, Nodes: passed})
	if err == nil && len(response.Awaited) == 0 {
		tier.MarkAgreed()
	}
	return response.Awaited, err
}

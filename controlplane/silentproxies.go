package controlplane

import (
	"cmp"
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/liveness"
)

// connectToSilentProxies finds out whether proxies run that send no beats, for the drains of mode none. It connects only to the addresses
// that the proxies have advertised, and sends nothing.
func (l *leader) connectToSilentProxies(ctx context.Context, now time.Time) {
	if l.local.State().Settings.State != api.StateNone {
		return
	}
	var due []liveness.SilentProxy
	l.trackers.use(func(_ *liveness.Tracker, proxies *liveness.Fleet) { due = proxies.ProxiesToConnect(now) })
	for _, proxy := range due {
		mayBeElsewhere := api.IsLoopback(proxy.Address) && !api.IsLoopback(cmp.Or(l.config.Advertise, l.config.Listen))
		if !mayBeElsewhere { // otherwise this machine's refusal would prove nothing
			l.connects.Go(func() { l.connectToProxy(ctx, proxy) })
		}
	}
}

func (l *leader) connectToProxy(ctx context.Context, proxy liveness.SilentProxy) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	plain := l.config.Security
	plain.TLS = nil
	conn, err := plain.Dial(ctx, proxy.Address, transport.Identity{})
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	isRefused := errors.Is(err, syscall.ECONNREFUSED) && ctx.Err() == nil // of several addresses, none may be silent
	l.trackers.use(func(_ *liveness.Tracker, proxies *liveness.Fleet) { proxies.RecordConnect(proxy, isRefused) })
}

// DismissProxy takes a proxy that is down off the leader's list.
func (b *beats) DismissProxy(id api.ProxyID, now time.Time) (problem *api.Problem) {
	if !b.withTrackers(func(_ *liveness.Tracker, proxies *liveness.Fleet) { problem = proxies.Dismiss(id, now) }) {
		return noLeader()
	}
	return problem
}

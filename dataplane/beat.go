package dataplane

import (
	"context"
	"net"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/routing"
)

const (
	// beatTimeoutMin and beatTimeoutMax limit how long one beat may take. All members of the control plane share this time, so
	// that a proxy near them quickly turns to another member, and one far away still gets the response of the first. The next
	// beat waits for it: beats never pile up.
	beatTimeoutMin = 500 * time.Millisecond
	beatTimeoutMax = 2 * time.Second
	// silenceMax is how long beats may fail before the proxy warns.
	silenceMax = 2 * time.Second
)

// beatTimeout is the time limit of the next beat. It adapts to the distance of the control plane.
type beatTimeout struct{ current time.Duration }

func (t *beatTimeout) next() time.Duration { return max(t.current, beatTimeoutMin) }

// adapt doubles the timeout after a beat that took more than one member's share, assuming three: the control plane is far away,
// or a member did not respond. After a quick one, the timeout slowly returns to the minimum.
func (t *beatTimeout) adapt(took time.Duration) {
	switch limit := t.next(); {
	case took > limit/3:
		t.current = min(2*limit, beatTimeoutMax)
	case took < limit/16:
		t.current = limit - limit/16
	}
}

// beatLoop sends beats to the control plane until the context ends. They show that the proxy is running.
func (p *Proxy) beatLoop(ctx context.Context) {
	ticker := pace.NewTicker(api.ProxyBeatInterval)
	defer ticker.Stop()
	warned, received := false, time.Now()
	for {
		wasChallenged := p.challenge.Load() != 0
		err := p.beatOnce(ctx)
		if !wasChallenged && p.challenge.Load() != 0 { // the proxy stays out of DNS until it repeats the number
			err = p.beatOnce(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		switch {
		case err == nil:
			if received = time.Now(); warned {
				warned = false
				p.logger.Info("the control plane receives beats")
			}
		case !warned && time.Since(received) >= silenceMax:
			warned = true
			p.logger.Warn("cannot send beats to the control plane", "error", err)
		}
		select {
		case <-ticker.C:
		case <-p.hosts.Revised():
		case <-ctx.Done():
			return
		}
	}
}

// announceLeaving tells the control plane at once that the proxy stops, so that DNS sends it no more clients. If that
// fails, the drain continues anyway.
func (p *Proxy) announceLeaving(ctx context.Context) {
	if err := p.beatOnce(ctx); err != nil {
		p.logger.Warn("cannot tell the control plane that this proxy stops", "error", err)
	}
}

func (p *Proxy) beatOnce(ctx context.Context) error {
	p.beatMu.Lock()
	defer p.beatMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, p.beatTimeout.next())
	defer cancel()
	p.breakers.sweep(time.Now())
	beat := api.ProxyBeat{
		Address:  p.advertised(),
		Admin:    p.adminAdvertised(),
		Nack:     p.routes.Nack(),
		Leaving:  p.leaving.Load(),
		Domains:  p.hosts.Report(),
		Scheme:   p.clientScheme(),
		Entrance: p.entrance(),
		Troubles: p.nodeErrors.recent(time.Now(), p.breakers.openNodes()),
		Checks:   p.links.results.Load(),

		Challenge: new(p.challenge.Load()),
		Level:     api.LevelSupported,
	}
	if ring := p.routes.Ring(); ring != nil && p.hosts.Table() != nil {
		beat.Version, beat.InFlight = ring.Version(), p.inFlightAtLeaving(ring)
	}
	if certificate := p.initialConfig.Security.TLS; certificate != nil {
		beat.Certificate = api.CertificateValidity(certificate.Validity())
	}
	if certificate := p.initialConfig.SecurityClients.Certificate; certificate != nil {
		names := certificate.Names("")
		beat.CertifiedNames = names[:min(len(names), api.CertifiedNamesMax)]
	}
	p.floating.report(&beat)
	began := time.Now()
	beat.Traffic = p.traffic.Next(began)
	response, err := p.control.ProxyBeat(ctx, p.initialConfig.ID, beat)
	if err == nil {
		p.challenge.Store(response.Challenge)
		p.hosts.Hear(response.Domains)
		p.links.hear(response, time.Now())
	}
	if err == nil && response.Version == beat.Version {
		p.ringConfirmed.Store(&began)
	}
	p.beatTimeout.adapt(time.Since(began))
	if code := api.CodeOf(err); err == nil || code == api.CodeInvalid || code == api.CodeTooLarge { // a refused report must not stop later beats
		p.traffic.Received()
	}
	return err
}

// isRingCurrent reports whether the leader has lately confirmed that there is no newer ring.
func (p *Proxy) isRingCurrent() bool {
	confirmed := p.ringConfirmed.Load()
	return confirmed != nil && time.Since(*confirmed) < silenceMax
}

// inFlightAtLeaving returns api.ProxyBeat.InFlight. A request that is not counted yet goes by this ring or a newer one. Nodes of other modes
// finish their requests before they hand a slot over.
func (p *Proxy) inFlightAtLeaving(current *routing.Ring) (requests map[api.NodeID]int64) {
	if current.View.Settings.State != api.StateNone {
		return nil
	}
	requests = make(map[api.NodeID]int64)
	for _, status := range []ring.Status{ring.StatusDraining, ring.StatusDown} {
		for _, node := range current.View.Table.Nodes {
			if node.ID != "" && node.Status == status && len(requests) < api.LinksMax {
				requests[node.ID] = p.metrics.nodes.of(node.ID).inFlight.Load()
			}
		}
	}
	return requests
}

// clientScheme returns api.ProxyBeat.Scheme.
func (p *Proxy) clientScheme() string {
	if config := p.currentConfig(); p.ports.https != nil || config.SecurityClients.Encrypted() || len(config.SealKey) > 0 || len(config.Trail.TrustedProxies) > 0 {
		return "https"
	}
	return "http"
}

// advertised returns the address at which clients reach the proxy. Its configuration may have an IPv4 address in brackets, so that
// it can be written in one way for both kinds of addresses.
func (p *Proxy) advertised() string {
	if host, port, err := net.SplitHostPort(p.initialConfig.Advertise); err == nil {
		return net.JoinHostPort(host, port)
	}
	return p.address
}

// adminAdvertised returns the address of the admin port. If that listens on all interfaces, the host is the one that
// clients use.
func (p *Proxy) adminAdvertised() string {
	host, port, err := net.SplitHostPort(p.adminAddress)
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return p.adminAddress
	}
	if public, _, err := net.SplitHostPort(p.advertised()); err == nil {
		host = public
	}
	return net.JoinHostPort(host, port)
}

package dataplane

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/dataplane/internal/traffic"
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

// beats sends the proxy's beats, and passes on what the responses say.
type beats struct {
	id       api.ProxyID
	control  control
	describe func() api.ProxyBeat // returns a beat, except for its challenge and traffic
	traffic  *traffic.Reporter
	hosts    *hosttable.Follower
	links    *linkChecks
	logger   *slog.Logger

	challenge     atomic.Uint64             // of the last response
	ringConfirmed atomic.Pointer[time.Time] // when the last beat began whose response named the proxy's own ring

	mu      sync.Mutex // held while a beat is sent, so that the one that says "leaving" arrives last
	timeout beatTimeout
}

func newBeats(p *Proxy) *beats {
	return &beats{
		id: p.settings.initial.ID, control: p.control, describe: p.describe, traffic: p.traffic, hosts: p.hosts, links: p.links, logger: p.logger,
	}
}

// run sends beats to the control plane until the context ends. They show that the proxy is running.
func (b *beats) run(ctx context.Context) {
	ticker := pace.NewTicker(api.ProxyBeatInterval)
	defer ticker.Stop()
	warned, received := false, time.Now()
	for {
		wasChallenged := b.challenge.Load() != 0
		err := b.send(ctx)
		if !wasChallenged && b.challenge.Load() != 0 { // the proxy stays out of DNS until it repeats the number
			err = b.send(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		switch {
		case err == nil:
			if received = time.Now(); warned {
				warned = false
				b.logger.Info("the control plane receives beats")
			}
		case !warned && time.Since(received) >= silenceMax:
			warned = true
			b.logger.Warn("cannot send beats to the control plane", "error", err)
		}
		select {
		case <-ticker.C:
		case <-b.hosts.Revised():
		case <-ctx.Done():
			return
		}
	}
}

// announceLeaving tells the control plane at once that the proxy stops, so that DNS sends it no more clients. If that
// fails, the drain continues anyway.
func (b *beats) announceLeaving(ctx context.Context) {
	if err := b.send(ctx); err != nil {
		b.logger.Warn("cannot tell the control plane that this proxy stops", "error", err)
	}
}

func (b *beats) send(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, b.timeout.next())
	defer cancel()
	beat := b.describe()
	beat.Challenge = new(b.challenge.Load())
	began := time.Now()
	beat.Traffic = b.traffic.Next(began)
	response, err := b.control.ProxyBeat(ctx, b.id, beat)
	if err == nil {
		b.challenge.Store(response.Challenge)
		b.hosts.Hear(response.Domains)
		b.links.hear(response, time.Now())
	}
	if err == nil && response.Version == beat.Version {
		b.ringConfirmed.Store(&began)
	}
	b.timeout.adapt(time.Since(began))
	if code := api.CodeOf(err); err == nil || code == api.CodeInvalid || code == api.CodeTooLarge { // a refused report must not stop later beats
		b.traffic.Received()
	}
	return err
}

// isRingCurrent reports whether the leader has lately confirmed that there is no newer ring.
func (b *beats) isRingCurrent() bool {
	confirmed := b.ringConfirmed.Load()
	return confirmed != nil && time.Since(*confirmed) < silenceMax
}

// describe returns what the proxy says of itself in a beat.
func (p *Proxy) describe() api.ProxyBeat {
	config := p.settings.current()
	p.health.breakers.sweep(time.Now())
	beat := api.ProxyBeat{
		Address:  p.ports.advertised(config),
		Admin:    p.ports.adminAdvertised(config),
		Nack:     p.routes.Nack(),
		Leaving:  p.leaving.Load(),
		Domains:  p.hosts.Report(),
		Scheme:   p.ports.clientScheme(config),
		Entrance: p.ports.entrance(config),
		Troubles: p.health.errors.recent(time.Now(), p.health.breakers.openNodes()),
		Checks:   p.links.results.Load(),
		Level:    api.LevelSupported,
	}
	if ring := p.routes.Ring(); ring != nil && p.hosts.Table() != nil {
		beat.Version, beat.InFlight = ring.Version(), p.inFlightAtLeaving(ring)
	}
	if certificate := p.settings.initial.Security.TLS; certificate != nil {
		beat.Certificate = api.CertificateValidity(certificate.Validity())
	}
	if certificate := p.settings.initial.SecurityClients.Certificate; certificate != nil {
		names := certificate.Names("")
		beat.CertifiedNames = names[:min(len(names), api.CertifiedNamesMax)]
	}
	p.floating.report(&beat)
	return beat
}

// inFlightAtLeaving returns api.ProxyBeat.InFlight. A request that is not counted yet goes by this ring or a newer one. Nodes of other modes
// finish their requests before they hand a slot over.
func (p *Proxy) inFlightAtLeaving(current *routing.Ring) (requests map[api.NodeID]int64) {
	if current.View.Settings.State != api.StateNone {
		return nil
	}
	requests = make(map[api.NodeID]int64)
	for _, isBusy := range []bool{true, false} {
		for _, node := range current.View.Table.Nodes {
			isLeaving := node.ID != "" && (node.Status == ring.StatusDraining || node.Status == ring.StatusDown)
			if !isLeaving || len(requests) == api.LinksMax {
				continue
			}
			if count := p.metrics.nodes.of(node.ID).inFlight.Load(); count > 0 || !isBusy {
				requests[node.ID] = count
			}
		}
	}
	return requests
}

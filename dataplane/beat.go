package dataplane

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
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
	describe func(api.ProxyBeat) api.ProxyBeat
	services *services
	logger   *slog.Logger

	challenge atomic.Uint64 // of the last response
	news      chan struct{} // holds a token if the next beat should not wait

	mu      sync.Mutex // held while a beat is sent, so that the one that says "leaving" arrives last
	timeout beatTimeout
}

func newBeats(p *Proxy) *beats {
	return &beats{
		id: p.settings.initial.ID, control: p.control, describe: p.describe, services: &p.services, logger: p.logger, news: make(chan struct{}, 1),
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
		case <-b.news:
		case <-ctx.Done():
			return
		}
	}
}

// hurry has the next beat sent at once, because the leader waits for it.
func (b *beats) hurry() {
	select {
	case b.news <- struct{}{}:
	default:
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
	began, sent := time.Now(), b.services.current.Load()
	beat := b.describe(sent.report(began))
	beat.Challenge = new(b.challenge.Load())
	response, err := b.control.ProxyBeat(ctx, b.id, beat)
	b.timeout.adapt(time.Since(began))
	if err == nil {
		b.challenge.Store(response.Challenge)
		sent.hear(response, beat, began)
		b.services.hear(response.Routes)
	}
	if code := api.CodeOf(err); code == api.CodeInvalid || code == api.CodeTooLarge { // a refused report must not stop later beats
		for _, s := range sent.all {
			s.traffic.Received()
		}
	}
	return err
}

// describe adds what the proxy says of itself to the reports about its services.
func (p *Proxy) describe(beat api.ProxyBeat) api.ProxyBeat {
	beat.Address, beat.Admin = p.ports.Advertised(), p.ports.AdminAdvertised()
	beat.Scheme, beat.Entrance = p.clientScheme(), p.entrance()
	beat.Leaving, beat.Level = p.leaving.Load(), api.LevelSupported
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

package controlplane

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// stallMax is how long this process may be suspended before the timeouts of all nodes are restarted.
	stallMax = time.Second
	// proxyStallMax is the same for proxies, whose timeout is shorter. After a longer suspension, a proxy that sends each beat on
	// time can seem to be down.
	proxyStallMax = api.ProxyDownAfter - api.ProxyBeatInterval
	// stallGrace is how long the leader waits for beats after a round of tasks that took longer than stallMax. What has delayed its
	// disk may have delayed those of the nodes too.
	stallGrace = 500 * time.Millisecond
)

// pauseWatch notices that the leader's process has not run.
type pauseWatch struct {
	logger *slog.Logger

	mu       sync.Mutex
	awake    time.Time   // when this process was last seen running
	trackers []*trackers // of the services
}

// cover makes the watch restart the timeouts of a service, until the returned function is called.
func (p *pauseWatch) cover(service *trackers) (uncover func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trackers = append(p.trackers, service)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.trackers = slices.DeleteFunc(p.trackers, func(other *trackers) bool { return other == service })
	}
}

// watchSuspensions tells a suspended process from one that waits for slow disks, until ctx ends. The latter still receives beats. If
// each slow commit restarted the timeouts, no node would ever be down.
func (p *pauseWatch) watchSuspensions(ctx context.Context) {
	for ctx.Err() == nil {
		p.noticeSuspension()
		_ = pace.Sleep(ctx, pace.Align(stallMax/4))
	}
}

// noticeSuspension restarts the timeouts that may have ended only because this process has not run. It returns the time of its check.
func (p *pauseWatch) noticeSuspension() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	switch stalled := now.Sub(p.awake); {
	case stalled > stallMax:
		p.logger.Warn("this process was suspended; the timeouts of all nodes start again", "for", stalled.String())
		for _, service := range p.trackers {
			service.restart(now)
		}
	case stalled > proxyStallMax:
		for _, service := range p.trackers {
			service.restartProxies(now)
		}
	}
	p.awake = now
	return now
}

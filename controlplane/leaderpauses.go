package controlplane

import (
	"context"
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

// watchSuspensions tells a suspended process from one that waits for slow disks, until ctx ends. The latter still receives beats. If
// each slow commit restarted the timeouts, no node would ever be down.
func (l *leader) watchSuspensions(ctx context.Context) {
	for ctx.Err() == nil {
		l.noticeSuspension()
		_ = pace.Sleep(ctx, pace.Align(stallMax/4))
	}
}

// noticeSuspension restarts the timeouts that may have ended only because this process has not run. It returns the time of its check.
func (l *leader) noticeSuspension() time.Time {
	l.awakeMu.Lock()
	defer l.awakeMu.Unlock()
	now := time.Now()
	switch stalled := now.Sub(l.awake); {
	case stalled > stallMax:
		l.logger.Warn("this process was suspended; the timeouts of all nodes start again", "for", stalled.String())
		l.trackers.restart(now)
	case stalled > proxyStallMax:
		l.trackers.restartProxies(now)
	}
	l.awake = now
	return now
}

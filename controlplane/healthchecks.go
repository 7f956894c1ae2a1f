package controlplane

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/internal/healthcheck"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/pace"
)

// probes runs the health checks of static nodes, in one goroutine per node, while this member leads.
type probes struct {
	security transport.Security
	cluster  func() api.ClusterID
	report   func(*ringstate.Node, liveness.Probe)
	logger   *slog.Logger
	running  map[api.NodeID]probe
	all      sync.WaitGroup
}

type probe struct {
	session api.SessionID // a node that registers again gets a new probe
	hurry   chan struct{} // capacity 1: the next check is sent now
	stop    context.CancelFunc
}

func newProbes(security transport.Security, cluster func() api.ClusterID, report func(*ringstate.Node, liveness.Probe), logger *slog.Logger) *probes {
	return &probes{security: security, cluster: cluster, report: report, logger: logger, running: make(map[api.NodeID]probe)}
}

// probed records the result of a health check.
func (l *leader) probed(node *ringstate.Node, result liveness.Probe) {
	id, now := node.Registration.ID, time.Now()
	l.cuts.use(func(watch *cuts.Watch) {
		watch.RecordCheck(id, result.Unreachable, now)
		if result.Failure == "" {
			watch.RecordNode(id, api.Beat{}, now)
		}
	})
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) { nodes.RecordProbe(id, node.Session, result, now) })
	if result.Refused {
		l.wakeUp()
	}
}

// sync starts and stops probes, so that every node with a check has one, unless another server may have its address.
func (p *probes) sync(ctx context.Context, nodes []*ringstate.Node) {
	wanted := make(map[api.NodeID]bool)
	for _, node := range nodes {
		if node.Registration.Check == nil || node.StaysDown() {
			continue
		}
		id := node.Registration.ID
		wanted[id] = true
		if running, runs := p.running[id]; runs && running.session == node.Session {
			continue
		} else if runs {
			running.stop()
		}
		probing, stop := context.WithCancel(ctx)
		hurry := make(chan struct{}, 1)
		p.running[id] = probe{session: node.Session, hurry: hurry, stop: stop}
		p.all.Go(func() { p.probe(probing, node, hurry) })
	}
	for id, running := range p.running {
		if !wanted[id] {
			running.stop()
			delete(p.running, id)
		}
	}
}

// hurry has a node checked now, because a proxy could not connect to it.
func (p *probes) hurry(id api.NodeID) {
	select {
	case p.running[id].hurry <- struct{}{}:
	default: // a check is due already, or the node has none
	}
}

// probe checks one node every interval until ctx ends. After a failed check it does not hurry, because failures are counted.
func (p *probes) probe(ctx context.Context, node *ringstate.Node, hurry <-chan struct{}) {
	tick := time.NewTicker(time.Duration(node.Registration.Check.Interval))
	defer tick.Stop()
	for wasHealthy := true; ; {
		result := healthcheck.Checker{Security: p.security, Cluster: p.cluster()}.Run(ctx, node.Registration)
		if ctx.Err() != nil {
			return
		} else if result.Failure != "" && wasHealthy {
			p.logger.Warn("a static node has failed its health check", "node", node.Registration.ID, "error", result.Failure)
		}
		wasHealthy = result.Failure == ""
		p.report(node, result)
		early := hurry
		if !wasHealthy {
			early = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-early:
			_ = pace.Sleep(ctx, exitTime) // its listener may be closed last
		}
	}
}

// stop stops all probes and waits for them.
func (p *probes) stop() {
	for _, running := range p.running {
		running.stop()
	}
	p.all.Wait()
}

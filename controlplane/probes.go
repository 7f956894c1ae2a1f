package controlplane

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/controlplane/liveness"
	"github.com/stead-io/stead/internal/site"
)

// probes runs the health checks of static nodes, in one goroutine per node, while this member leads.
type probes struct {
	security transport.Security
	cluster  func() api.ClusterID
	report   func(id api.NodeID, healthy bool)
	logger   *slog.Logger
	running  map[api.NodeID]probe
	all      sync.WaitGroup
}

type probe struct {
	session api.SessionID // a node that registers again gets a new probe
	stop    context.CancelFunc
}

func newProbes(security transport.Security, cluster func() api.ClusterID, report func(api.NodeID, bool), logger *slog.Logger) *probes {
	return &probes{security: security, cluster: cluster, report: report, logger: logger, running: make(map[api.NodeID]probe)}
}

// probed records the result of a health check.
func (l *leader) probed(id api.NodeID, healthy bool) {
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) { nodes.RecordProbe(id, healthy, time.Now()) })
}

// sync starts and stops probes, so that every node with a check has one and no other node has.
func (p *probes) sync(ctx context.Context, nodes []*fsm.Node) {
	wanted := make(map[api.NodeID]bool)
	for _, node := range nodes {
		if node.Registration.Check == nil {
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
		p.running[id] = probe{session: node.Session, stop: stop}
		p.all.Go(func() { p.probe(probing, node.Registration) })
	}
	for id, running := range p.running {
		if !wanted[id] {
			running.stop()
			delete(p.running, id)
		}
	}
}

// probe checks one node every interval until ctx ends.
func (p *probes) probe(ctx context.Context, node api.Registration) {
	tick := time.NewTicker(time.Duration(node.Check.Interval))
	defer tick.Stop()
	via := p.security.Transport(transport.Identity{Role: transport.RoleNode, Name: string(node.ID)})
	if _, h2c := api.SplitH2C(node.Address); h2c {
		via = p.security.TransportH2(transport.Identity{Role: transport.RoleNode, Name: string(node.ID)})
	}
	via.DisableKeepAlives = true
	client := &http.Client{Transport: via, CheckRedirect: transport.NoRedirect}
	for wasHealthy := true; ; {
		err := p.check(ctx, client, node)
		if ctx.Err() != nil {
			return
		} else if err != nil && wasHealthy {
			p.logger.Warn("a static node has failed its health check", "node", node.ID, "error", err)
		}
		wasHealthy = err == nil
		p.report(node.ID, wasHealthy)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (p *probes) check(ctx context.Context, client *http.Client, node api.Registration) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(node.Check.Interval))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.security.Scheme()+"://"+api.HostPort(node.Address)+node.Check.HTTP, nil)
	if err != nil {
		return err
	}
	new(site.Site).Complete(request, api.Settings{}, nil)
	request.Header.Set(api.HeaderCluster, string(p.cluster())) // another node may have the address by now: it refuses the request
	request.Header.Set(api.HeaderNode, string(node.ID))
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	if _ = response.Body.Close(); response.StatusCode/100 != 2 {
		return fmt.Errorf("it returned %d", response.StatusCode)
	}
	return nil
}

// stop stops all probes and waits for them.
func (p *probes) stop() {
	for _, running := range p.running {
		running.stop()
	}
	p.all.Wait()
}

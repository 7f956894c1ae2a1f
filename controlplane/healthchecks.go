package controlplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/controlplane/liveness"
	"github.com/stead-io/stead/internal/cuts"
	"github.com/stead-io/stead/internal/site"
)

// failureTextMax is how many characters of a path and of an error a failed check shows. The history keeps them.
const failureTextMax = 200

// probes runs the health checks of static nodes, in one goroutine per node, while this member leads.
type probes struct {
	security transport.Security
	cluster  func() api.ClusterID
	report   func(id api.NodeID, failure error)
	logger   *slog.Logger
	running  map[api.NodeID]probe
	all      sync.WaitGroup
}

type probe struct {
	session api.SessionID // a node that registers again gets a new probe
	stop    context.CancelFunc
}

func newProbes(security transport.Security, cluster func() api.ClusterID, report func(api.NodeID, error), logger *slog.Logger) *probes {
	return &probes{security: security, cluster: cluster, report: report, logger: logger, running: make(map[api.NodeID]probe)}
}

// probed records the result of a health check. failure is nil if it has passed.
func (l *leader) probed(id api.NodeID, failure error) {
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		if failure == nil {
			nodes.RecordProbe(id, true, time.Now())
		} else {
			nodes.RecordProbeFailure(id, failure.Error(), time.Now())
		}
	})
	if failure == nil {
		l.cuts.use(func(watch *cuts.Watch) { watch.RecordNode(id, api.Beat{}, time.Now()) })
	}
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
		p.report(node.ID, err)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// check sends one health check. Operators read its error, which has the URL, and the status or why there is none.
func (p *probes) check(ctx context.Context, client *http.Client, node api.Registration) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(node.Check.Interval))
	defer cancel()
	origin := p.security.Scheme() + "://" + api.HostPort(node.Address)
	status, err := p.get(ctx, client, origin+node.Check.HTTP, node.ID)
	shown := fmt.Sprintf("GET %s%.*s", origin, failureTextMax, node.Check.HTTP)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s got no response within %v", shown, node.Check.Interval)
	case err != nil:
		return fmt.Errorf("%s: %.*s", shown, failureTextMax, err.Error())
	case status/100 != 2:
		return fmt.Errorf("%s returned %d", shown, status)
	}
	return nil
}

// get returns the status of a node's response, or an error that does not repeat the URL.
func (p *probes) get(ctx context.Context, client *http.Client, target string, id api.NodeID) (status int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return 0, err
	}
	new(site.Site).Complete(request, api.Settings{}, nil)
	request.Header.Set(api.HeaderCluster, string(p.cluster())) // another node may have the address by now: it refuses the request
	request.Header.Set(api.HeaderNode, string(id))
	response, err := client.Do(request)
	if err != nil {
		return 0, errors.Unwrap(err) // Do always returns a *url.Error
	}
	_ = response.Body.Close()
	return response.StatusCode, nil
}

// stop stops all probes and waits for them.
func (p *probes) stop() {
	for _, running := range p.running {
		running.stop()
	}
	p.all.Wait()
}

package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane"
)

const (
	readyInterval = 50 * time.Millisecond // between two checks
	slowAfter     = 5 * time.Second       // for one step; then the user is told what is missing
	probeTimeout  = time.Second           // for one check
	probeBodyMax  = 64 << 10              // bytes
)

// errInterrupted is returned by Open when its context is canceled first.
var errInterrupted = errors.New("interrupted before the cluster was ready")

// readiness checks whether a cluster is ready. Its methods return the name of the first thing that is not, or "".
type readiness struct {
	*Cluster
	control *client.Client
	http    *http.Client
}

// awaitReady waits until the cluster is ready, and prints each step on the way.
func (c *Cluster) awaitReady(ctx context.Context) error {
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, c.readyTimeout())
	defer cancel()
	control, err := client.New(client.Config{Members: c.addresses(roleControl)})
	if err != nil {
		return err
	}
	defer control.Close()
	r := readiness{c, control, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, CheckRedirect: transport.NoRedirect}}
	steps := []struct {
		done    string
		needed  bool
		missing func(context.Context) string
	}{
		{"control plane ready", true, r.controlNotReady},
		{"services ready", c.config.Service.exists() && c.config.Service.PerKey == nil && c.config.Nodes > 0, r.serviceNotReady},
		{"nodes registered", c.config.Nodes > 0, r.nodeNotReady},
		{"slots assigned", c.config.Nodes > 0, r.slotsNotReady},
		{"proxies ready", c.config.Proxies > 0, r.proxyNotReady},
	}
	for i, step := range steps {
		if !step.needed {
			continue
		}
		if err := c.await(ctx, step.missing); err != nil {
			return err
		}
		c.printer.printf("%s after %v", step.done, time.Since(start).Round(100*time.Millisecond))
		if i == 0 {
			if err := r.readSettings(ctx); err != nil {
				return err
			}
		}
	}
	return r.enableArchive(ctx)
}

// readyTimeout returns how long the cluster may take to start.
func (c *Cluster) readyTimeout() time.Duration {
	if c.config.Service.exists() || c.config.Program != nil {
		return readyTimeout + serviceStartTimeout
	}
	return readyTimeout
}

// readSettings reads the settings that the cluster has. If it existed before, they may differ from those in the Config.
func (r readiness) readSettings(ctx context.Context) error {
	cluster, err := r.control.Cluster(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the cluster's settings: %w", err)
	}
	r.settings = cluster.Settings
	if keys := r.config.Keys; len(keys) > 0 && !slices.Equal(api.StoredKeyRules(keys, r.settings.Keys), r.settings.Keys) {
		r.printer.printf("the cluster in %s keeps its key rules: %s", r.DataDir(), strings.Join(r.settings.Keys, ", "))
	}
	if groups := r.config.Groups; groups != 0 && groups != r.settings.Groups {
		return fmt.Errorf("cannot use %s: its cluster has %d groups, not %d (use another directory)", r.DataDir(), r.settings.Groups, groups)
	}
	if r.config.Cache && !r.settings.Cache {
		return fmt.Errorf("cannot use %s: its cluster is not one of caches (use another directory, or stead cluster set cache=on)", r.DataDir())
	}
	if wanted := r.config.Sessions; wanted != "" && wanted != r.settings.Sessions {
		return fmt.Errorf("cannot use %s: its cluster has sessions=%s (use another directory, or stead cluster set sessions=%s)",
			r.DataDir(), r.settings.Sessions.OrOff(), wanted)
	}
	if service := r.config.Service; service.exists() && r.settings.State != service.State() {
		return fmt.Errorf("cannot use %s: its cluster has state %s, and the service needs %s (use another directory)",
			r.DataDir(), r.settings.State, service.State())
	}
	return nil
}

// await repeats a check until nothing is missing. It fails if a process ends.
func (c *Cluster) await(ctx context.Context, missing func(context.Context) string) error {
	interval := time.NewTicker(readyInterval)
	defer interval.Stop()
	slow := time.After(slowAfter)
	for {
		probe, cancel := context.WithTimeout(ctx, probeTimeout)
		first := missing(probe)
		cancel()
		if first == "" {
			return nil
		}
		for _, p := range c.processes {
			if p.hasEnded() {
				return fmt.Errorf("cannot start the cluster: %s%s", p.unexpectedEnd(), c.config.Service.portHint()+c.config.programHint())
			}
		}
		select {
		case <-interval.C:
		case <-slow:
			c.printer.printf("still waiting for %s", first)
		case <-ctx.Done():
		}
		switch ctx.Err() {
		case nil:
		case context.Canceled:
			return errInterrupted
		default:
			return fmt.Errorf("cannot start the cluster in %v: still waiting for %s\nthe logs are in %s", c.readyTimeout(), first, c.DataDir())
		}
	}
}

func (r readiness) controlNotReady(ctx context.Context) string {
	if missing := r.firstWithout(roleControl, func(s processSpec) bool { return r.answersOK(ctx, "http://"+s.address+"/readyz") }); missing != "" {
		return missing
	}
	if cluster, err := r.control.Cluster(ctx); err != nil || cluster.Leader == "" {
		return "a leader"
	}
	return ""
}

// serviceNotReady: every service accepts connections, or responds to its health check.
func (r readiness) serviceNotReady(ctx context.Context) string {
	for _, p := range r.processes {
		if p.spec.role != roleNode {
			continue
		}
		if err := r.checkService(ctx, p.spec); err != nil {
			return fmt.Sprintf("the service of %s: %v%s%s", p.spec.id, err, p.quoteLog(p.log.lastLines()), r.config.Service.portHint())
		}
	}
	return ""
}

func (r readiness) checkService(ctx context.Context, s processSpec) error {
	path := r.config.Service.HealthPath
	if path == "" {
		connection, err := new(net.Dialer).DialContext(ctx, "tcp", s.service)
		if err != nil {
			return fmt.Errorf("nothing listens on %s", s.service)
		}
		return connection.Close()
	}
	url := "http://" + s.service + path
	status, err := r.get(ctx, url)
	if status/100 == 3 || status/100 == 4 { // the sidecar adds the headers of a proxy
		status, err = r.get(ctx, "http://"+s.address+path)
	}
	if err == nil && status/100 != 2 {
		err = fmt.Errorf("GET %s returns status %d, not 2xx (without --health, the service only has to accept connections)", url, status)
	}
	return err
}

// nodeNotReady: every node has registered, at the address it was started with.
func (r readiness) nodeNotReady(ctx context.Context) string {
	list, err := r.control.Nodes(ctx)
	if err != nil {
		return "the list of nodes"
	}
	up := map[string]string{}
	for _, node := range list.Nodes {
		if node.Status == api.NodeUp {
			up[string(node.ID)] = node.Address
		}
	}
	missing := r.firstWithout(roleNode, func(s processSpec) bool { return up[s.id] == s.address })
	if missing == "" {
		return ""
	}
	return missing + r.config.programHint()
}

func (r readiness) slotsNotReady(ctx context.Context) string {
	cluster, err := r.control.Cluster(ctx)
	switch {
	case err != nil:
		return "the control plane"
	case cluster.Unassigned > 0:
		return fmt.Sprintf("%d slots to be assigned", cluster.Unassigned)
	case cluster.Degraded != nil && cluster.Degraded.Blocked == "" && cluster.Degraded.Left[0].Copies < cluster.Settings.MinInSync:
		return "the replicas that writes need"
	default:
		return ""
	}
}

// proxyNotReady: every proxy accepts requests and has the current ring, and every member lists it in DNS.
func (r readiness) proxyNotReady(ctx context.Context) string {
	if missing := r.firstWithout(roleProxy, func(s processSpec) bool { return r.answersOK(ctx, "http://"+s.admin+"/readyz") }); missing != "" {
		return missing
	}
	cluster, err := r.control.Cluster(ctx)
	if err != nil {
		return "the control plane"
	}
	list, err := r.control.Proxies(ctx)
	if err != nil {
		return "the list of proxies"
	}
	current := map[string]bool{}
	for _, proxy := range list.Proxies {
		current[string(proxy.ID)] = proxy.Version.Compare(cluster.Version) >= 0
	}
	if missing := r.firstWithout(roleProxy, func(s processSpec) bool { return current[s.id] }); missing != "" {
		return missing
	}
	if missing := r.firstWithout(roleControl, func(s processSpec) bool { return r.listsProxies(ctx, s.dns) }); missing != "" {
		return "the DNS of " + missing
	}
	return ""
}

// listsProxies reports whether a DNS server returns a record for each proxy.
func (r readiness) listsProxies(ctx context.Context, server string) bool {
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server)
	}}
	_, found, _ := resolver.LookupSRV(ctx, "http", "tcp", controlplane.DNSZoneDefault)
	return len(found) >= r.config.Proxies
}

// answersOK reports whether a GET request is answered with 200.
func (r readiness) answersOK(ctx context.Context, url string) bool {
	status, err := r.get(ctx, url)
	return err == nil && status == http.StatusOK
}

func (r readiness) get(ctx context.Context, url string) (status int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	response, err := r.http.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, probeBodyMax)
	return response.StatusCode, nil
}

// firstWithout returns the id of the first process of a role for which has returns false, or "".
func (c *Cluster) firstWithout(role role, has func(processSpec) bool) string {
	for _, p := range c.processes {
		if p.spec.role == role && !has(p.spec) {
			return p.spec.id
		}
	}
	return ""
}

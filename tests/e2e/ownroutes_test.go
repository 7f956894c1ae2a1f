//go:build e2e && linux

package e2e

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/routes"
)

// ownPort is a port of a process without TLS, and the process whose routes it may have.
type ownPort struct{ process, address string }

// TestPagesOnEveryRoute sends each route's request to each port of its process, as a page of another site does.
func TestPagesOnEveryRoute(t *testing.T) {
	t.Parallel()
	options := cluster.Options{Members: 1, State: api.StateManaged, ControlArgs: append([]string{"--keys", "host:{key}.example.com", "--slots", "256"}, planAtOnce...)}
	c := &releaseCluster{Cluster: cluster.Start(t, options), t: t, options: options}
	admin, health := cluster.FreeAddress(t), cluster.FreeAddress(t)
	c.AddProxy()
	c.addSidecar("--admin-listen", admin, "--health-listen", health)
	c.AwaitProxy(0)
	c.Settle()
	c.run("keys create ann")
	refusePages(t, ownPort{routes.Member, c.APIs[0]}, ownPort{routes.Proxy, c.AdminAddrs[0]},
		ownPort{routes.Node, addressOfFirstNode(t, c.Cluster)}, ownPort{routes.Node, admin}, ownPort{routes.Node, health})

	site := newTokenPort(t, "http://ann.example.com", c.ProxyAddrs[0], nil)
	refuseVisitors(t, site, api.IsReservedPath)
	site.expect("", "GET /add/word", "", http.StatusOK)
	for _, request := range []string{"GET /add/word", "GET /metrics", "GET /v1/slots"} {
		status, content := site.send("", request, "", "Accept-Language", "en", "Origin", "https://other.test", "Sec-Fetch-Site", "cross-site")
		if status != http.StatusOK {
			t.Errorf("the service's own route %s: %d %s", request, status, content)
		}
	}
}

// TestVisitorsOnEveryRoute has a key-value node, whose own routes share a port with its entries, and proxies that pass on every request.
func TestVisitorsOnEveryRoute(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Nodes: 1, Proxies: 1, State: api.StateNone, ControlArgs: append([]string{"--no-key", "any"}, planAtOnce...)})
	c.Settle()
	refusePages(t, ownPort{routes.Node, addressOfFirstNode(t, c)})
	site := newTokenPort(t, "http://shop.test", c.ProxyAddrs[0], nil)
	refuseVisitors(t, site, func(string) bool { return true })
	if status, content := site.send("", "PUT /kv/a", "a", "Accept-Language", "en", "Origin", "https://other.test"); status != http.StatusCreated {
		t.Errorf("an entry: %d %s", status, content)
	}
}

func addressOfFirstNode(t *testing.T, c *cluster.Cluster) string {
	node, err := c.Client.Node(t.Context(), "n1")
	if err != nil {
		t.Fatal(err)
	}
	return api.HostPort(node.Address)
}

func requestOf(route routes.Route) string {
	return route.Method + " " + routeParameter.ReplaceAllString(route.Path, "1")
}

func refusePages(t *testing.T, ports ...ownPort) {
	all := append(routes.All(t, cluster.Root(t)), routes.Route{Process: routes.Node, Method: "GET", Path: "/kv/ann"})
	for _, port := range ports {
		rebound := newTokenPort(t, "http://other.test", port.address, nil)
		direct := newTokenPort(t, "http://"+port.address, port.address, nil)
		for _, route := range all {
			if route.Process != port.process {
				continue
			}
			f := func(via tokenPort, reason string, headers ...string) {
				status, content := via.send("", requestOf(route), "{}", append(headers, "Accept-Language", "en", api.HeaderActor, "page")...)
				if status != http.StatusForbidden || !strings.Contains(content, reason) {
					t.Errorf("%s at %s with %q: %d %.200s", route, port.address, headers, status, content)
				}
			}
			f(rebound, "could belong to another site")
			f(rebound, "could belong to another site", api.HeaderKey, "ann")
			f(direct, "a page of another server", "Sec-Fetch-Site", "cross-site")
			f(direct, "a page of another server", "Origin", "http://other.test")
		}
	}
}

// refuseVisitors requests the routes of nodes through a proxy, with and without a key in the header.
func refuseVisitors(t *testing.T, site tokenPort, isOwn func(path string) bool) {
	for _, route := range routes.All(t, cluster.Root(t)) {
		if route.Process != routes.Node || route.Callers == "the service" || strings.HasPrefix(route.Path, api.AlarmsPath) || !isOwn(route.Path) {
			continue
		}
		for _, headers := range [][]string{nil, {"X-Shard-Key", "ann"}} {
			status, content := site.send("", requestOf(route), "", slices.Concat(headers, []string{api.HeaderActor, "visitor"})...)
			if status != http.StatusForbidden {
				t.Errorf("%s through the proxy with %q: %d %.200s", route, headers, status, content)
			}
		}
	}
}

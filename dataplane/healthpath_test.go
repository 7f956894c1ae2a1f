package dataplane

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// TestHealthPath: the proxy responds at this path itself, and forwards everything else.
func TestHealthPath(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, control := start(t, nil, func(c *Config) { c.HealthPath = "/ready" })
	f := func(request string, status int, want string) {
		t.Helper()
		response, body := ask(t, proxy, request+" HTTP/1.1\r\nHost: h\r\nX-Shard-Key: a\r\nContent-Length: 0\r\n\r\n")
		if response.StatusCode != status || !strings.Contains(body, want) {
			t.Errorf("%s: %s %q, want %d %q", request, response.Status, body, status, want)
		}
	}
	f("GET /ready", 503, "no_ring")
	control.publish(ringOf(t, 1, 1, up("n1", node.address())))
	wait.For(t, "a ring", func() bool { return proxy.Ready() == nil })
	f("GET /ready", 200, "ok\n")
	f("GET /ready?from=balancer", 200, "ok\n")
	f("GET http://h/ready", 200, "ok\n")
	f("OPTIONS /ready", 200, "ok\n")
	if len(node.requests) != 0 {
		t.Error("the node got a probe")
	}
	for i, request := range []string{"GET /ready/", "GET /readyz", "GET /Ready", "GET /"} {
		if f(request, 200, "ok"); len(node.requests) != i+1 {
			t.Errorf("%s was not forwarded", request)
		}
	}
	wait.For(t, "a count without the probes", func() bool { // a request is counted after its response
		_, metrics := get(t, proxy, "/metrics")
		return strings.Contains(metrics, `stead_proxy_requests_total{code="2xx",problem=""} 4`)
	})

	next := proxy.settings.initial
	next.HealthPath = "no path"
	if err := proxy.Reload(next); err == nil {
		t.Error("an invalid path is accepted")
	}
	next.HealthPath = ""
	if err := proxy.Reload(next); err != nil {
		t.Fatal(err)
	}
	f("GET /ready", 200, "ok")
	if len(node.requests) != 5 {
		t.Error("the path is still served by the proxy")
	}
}

// TestHealthPathHTTP2: the same over HTTPS and HTTP/2.
func TestHealthPathHTTP2(t *testing.T) {
	t.Parallel()
	proxy, node, client := startHTTP2(t, resp(okResponse), func(c *Config) { c.HealthPath = "/ready" })
	response, body := do(t, client, request(t, proxy, http.MethodGet, "/ready", nil))
	if response.StatusCode != http.StatusOK || body != "ok\n" || len(node.requests) != 0 {
		t.Errorf("%s %q", response.Status, body)
	}
}

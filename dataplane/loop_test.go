package dataplane

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// startChain starts proxies each of which uses the next one as its node. The last one uses the node at end, or the
// first proxy if that is empty.
func startChain(t *testing.T, length int, end string) (proxies []*Proxy) {
	t.Helper()
	var fakes []*fakeControl
	for range length {
		proxy, fake := start(t, ringOf(t, 1, 1), defaults)
		proxies, fakes = append(proxies, proxy), append(fakes, fake)
	}
	if end == "" {
		end = proxies[0].Addr()
	}
	for i, fake := range fakes {
		address := end
		if i+1 < length {
			address = proxies[i+1].Addr()
		}
		fake.publish(ringOf(t, 2, 1, up("n1", address)))
		wait.For(t, "the new ring", func() bool { return proxies[i].first.routes.Ring().Version().Number == 2 })
	}
	return proxies
}

// TestLoop checks that a request that comes back to the same proxy is refused, and that one from another proxy is not.
func TestLoop(t *testing.T) {
	t.Parallel()
	for _, length := range []int{1, 3} {
		proxies := startChain(t, length, "")
		for i, data := range []string{
			"GET /kv/a HTTP/1.1\r\nHost: h\r\n\r\n",
			"GET /kv/a HTTP/1.0\r\nVia: 1.1 stead, 1.1 stead-0123456789abcdef\r\n\r\n",
			"PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n",
			"GET /kv/a HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
		} {
			response, body := ask(t, proxies[0], data)
			if response.StatusCode != 508 || !strings.Contains(body, `"code":"loop_detected"`) || response.Header.Get("Content-Type") != api.ProblemType {
				t.Errorf("a loop of %d responds to %q with %s %s", length, data, response.Status, body)
			}
			for _, want := range []string{`requests_total{code="5xx",problem="loop_detected"} `, `requests_total{code="5xx",problem=""} `} {
				want = fmt.Sprint("stead_proxy_", want, i+1, "\n")
				wait.For(t, want, func() bool {
					_, metrics := get(t, proxies[0], "/metrics")
					return strings.Contains(metrics, want)
				})
			}
		}
	}
}

// TestProxiesInARow checks that a request can pass several proxies.
func TestProxiesInARow(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxies := startChain(t, 3, node.address())
	for range 2 {
		served(t, proxies[0], "GET /kv/a HTTP/1.1\r\nHost: h\r\nVia: 1.1 stead\r\n\r\n", "ok")
		if raw := node.next(t).raw; len(viaPattern.FindAllString(raw, -1)) != 3 {
			t.Errorf("the node does not see three proxies: %q", raw)
		}
	}
	refused(t, proxies[0], "GET / HTTP/1.1\r\nHost: h\r\n\r\n", 400, "no_key")
}

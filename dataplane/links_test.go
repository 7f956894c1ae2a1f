package dataplane

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// order sets what the responses to beats say.
func (c *fakeControl) order(orders api.ProxyBeatResponse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.orders = orders
}

// n1 is so overloaded that it takes no connection from its queue, and yet counts as reached. The proxy does not know n3.
func TestLinkChecks(t *testing.T) {
	t.Parallel()
	overloaded, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer overloaded.Close()
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", overloaded.Addr().String()), up("n2", "127.0.0.1:1")), func(*Config) {})
	fake.order(api.ProxyBeatResponse{Check: &api.CheckOrder{Nodes: []api.NodeID{"n1", "n2", "n3"}}})
	fake.awaitBeat(t, func(beat api.ProxyBeat) bool {
		return beat.Checks != nil && slices.Equal(beat.Checks.Reached, []api.NodeID{"n1"}) && slices.Equal(beat.Checks.Unreached, []api.NodeID{"n2"})
	})
	fake.order(api.ProxyBeatResponse{})
	wait.For(t, "the checks to end", func() bool { return proxy.first.links.Report() == nil })
}

func TestCutOffProxyIsNotReady(t *testing.T) {
	t.Parallel()
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", "127.0.0.1:1")), func(*Config) {})
	f := func(cutOff string, want int) {
		t.Helper()
		fake.order(api.ProxyBeatResponse{CutOff: cutOff})
		wait.For(t, "the proxy to follow the response", func() bool {
			status, body := get(t, proxy, "/readyz")
			return status == want && strings.Contains(body, cutOff)
		})
	}
	f("it reaches no node", 503)
	f("", 200)
}

package dataplane

import (
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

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
	wait.For(t, "the checks to end", func() bool { return proxy.first.links.results.Load() == nil })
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

func TestCutOffProxyKeepsAddressesThatNoOtherTakes(t *testing.T) {
	f := func(response api.ProxyBeatResponse, want bool) {
		t.Helper()
		links := newLinkChecks()
		links.hear(response, time.Now().Add(time.Hour)) // so that it does not expire
		if links.yieldsFloating() != want {
			t.Errorf("%+v: the proxy yields: %v", response, !want)
		}
	}
	f(api.ProxyBeatResponse{}, false)
	f(api.ProxyBeatResponse{CutOff: "it reaches no node"}, true)
	f(api.ProxyBeatResponse{CutOff: "it reaches no node", KeepsFloating: true}, false)
}

func TestOnlyAShortageIsNoResult(t *testing.T) {
	if !isShortage(syscall.EMFILE) || isShortage(syscall.EADDRNOTAVAIL) || isShortage(syscall.ECONNREFUSED) {
		t.Error("a proxy that lacks an address for a node cannot reach it, and one that lacks descriptors cannot tell")
	}
}

func TestOrdersEndWithoutALeader(t *testing.T) {
	links, now := newLinkChecks(), time.Now()
	links.hear(api.ProxyBeatResponse{CutOff: "it reaches no node"}, now)
	if links.current(now.Add(ordersLife)).cutOff == "" || links.current(now.Add(ordersLife+1)).cutOff != "" {
		t.Errorf("the response does not count for exactly %v", ordersLife)
	}
}

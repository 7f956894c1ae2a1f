package nodehealth

import (
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestCutOffProxyKeepsAddressesThatNoOtherTakes(t *testing.T) {
	f := func(response api.ProxyBeatResponse, want bool) {
		t.Helper()
		links := NewLinks()
		links.Hear(response, time.Now().Add(time.Hour)) // so that it does not expire
		if links.YieldsFloating() != want {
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
	links, now := NewLinks(), time.Now()
	links.Hear(api.ProxyBeatResponse{CutOff: "it reaches no node"}, now)
	if links.current(now.Add(ordersLife)).cutOff == "" || links.current(now.Add(ordersLife+1)).cutOff != "" {
		t.Errorf("the response does not count for exactly %v", ordersLife)
	}
}

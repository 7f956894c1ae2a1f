package controlplane

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/resolver"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/tests/nameserver"
	"github.com/stead-io/stead/tests/wait"
)

// TestProbesWithoutNameServer checks that a node that was registered by name stays healthy while the name server is down.
func TestProbesWithoutNameServer(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer node.Close()
	server := nameserver.Start(t)
	server.Set("n1.test", "127.0.0.1")
	names := resolver.New(server.Resolver())
	defer names.Close()
	results := make(chan bool)
	probes := newProbes(transport.Security{Resolver: names}, func() api.ClusterID { return "a cluster" }, func(_ api.NodeID, failure error) { results <- failure == nil }, slog.New(slog.DiscardHandler))
	registration := api.Registration{
		ID: "n1", Address: strings.Replace(node.Listener.Addr().String(), "127.0.0.1", "n1.test", 1),
		Check: &api.Check{HTTP: "/", Interval: api.Duration(wait.Limit)},
	}
	probes.sync(t.Context(), []*fsm.Node{{Registration: registration}})
	if !<-results {
		t.Fatal("the first probe failed")
	}
	server.Silence()
	for i := range 5 {
		probes.sync(t.Context(), []*fsm.Node{{Registration: registration, Session: api.SessionID(fmt.Sprint(i))}}) // a new session is probed at once
		if !<-results {
			t.Error("a probe failed without the name server")
		}
	}
	probes.stop()
}

// TestProbesNameTheNode checks that a health check names the node and its cluster, so that it fails if another node uses the
// address.
func TestProbesNameTheNode(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderNode) != "n1" || r.Header.Get(api.HeaderCluster) != "a cluster" {
			w.WriteHeader(http.StatusMisdirectedRequest)
		}
	}))
	defer node.Close()
	probes := newProbes(transport.Security{}, func() api.ClusterID { return "a cluster" }, nil, nil)
	f := func(id api.NodeID, want bool) {
		t.Helper()
		registration := api.Registration{ID: id, Address: node.Listener.Addr().String(), Check: &api.Check{HTTP: "/", Interval: api.Duration(wait.Limit)}}
		if got := probes.check(t.Context(), node.Client(), registration) == nil; got != want {
			t.Errorf("node %s is healthy: %v", id, got)
		}
	}
	f("n1", true)
	f("n2", false)
}

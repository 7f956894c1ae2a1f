package controlplane

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/resolver"
	"github.com/stead-io/stead/internal/testkit/nameserver"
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
	probes := newProbes(transport.Security{Resolver: names}, func() api.ClusterID { return "a cluster" }, func(_ *ringstate.Node, result liveness.Probe) { results <- result.Failure == "" }, slog.New(slog.DiscardHandler))
	registration := api.Registration{
		ID: "n1", Address: strings.Replace(node.Listener.Addr().String(), "127.0.0.1", "n1.test", 1),
		Check: &api.Check{HTTP: "/", Interval: api.Duration(wait.Limit)},
	}
	probes.sync(t.Context(), []*ringstate.Node{{Registration: registration}})
	if !<-results {
		t.Fatal("the first probe failed")
	}
	server.Silence()
	for i := range 5 {
		probes.sync(t.Context(), []*ringstate.Node{{Registration: registration, Session: api.SessionID(fmt.Sprint(i))}}) // a new session is probed at once
		if !<-results {
			t.Error("a probe failed without the name server")
		}
	}
	probes.stop()
}

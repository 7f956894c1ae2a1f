package controlplane

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/access"
	"github.com/stead-io/stead/tests/wait"
)

// TestTraffic sends a proxy's report, and reads it as an operator, as a reader, and from the member without tokens.
func TestTraffic(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte("operator ann ann-0123456789abcdef\nreader bob bob-0123456789abcdef\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tokens, err := access.LoadTokens(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	const ann, bob = "Authorization: Bearer ann-0123456789abcdef", "Authorization: Bearer bob-0123456789abcdef"
	l := newLone(t, func(c *Config) { c.Tokens = tokens })
	l.registerTogether(lasting("n1", 1), lasting("n2", 2))
	wait.For(t, "slots on all nodes", func() bool { return len(l.first.local.State().Slots.Held()) == 2 })
	slot := api.Slot(17)
	primary := l.first.local.State().Nodes.At(l.first.local.State().Slots.At(slot).Primary).Registration.ID
	response, content := l.send("POST", "/v1/proxies/p1/beat", `{"address":"127.0.0.1:8080","version":{"generation":1,"number":1},"traffic":{"period":"10s","age":"3s",
		"nodes":[{"node":"n1","requests":100,"errors":10,"latencies":"100:90"},{"node":"unknown","requests":100}],
		"slots":[{"slot":17,"requests":100},{"slot":65535,"requests":100}],
		"keys":[{"key":"acme","slot":17,"requests":50},{"key":"no key","slot":17,"requests":50}]}}`, ann)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("the beat was refused: %s", content)
	}
	read := func(path, token string) (traffic api.Traffic) {
		t.Helper()
		response, content := l.send("GET", path, "", token)
		if response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", path, content)
		}
		decodeJSON(t, content, &traffic)
		return traffic
	}
	var traffic api.Traffic
	wait.For(t, "traffic", func() bool { traffic = read("/v1/traffic?window=1m", ann); return traffic.Rate > 0 })
	if len(traffic.Nodes) != 2 || traffic.Nodes[0].ID != "n1" || traffic.Nodes[0].Rate == 0 || traffic.Nodes[0].P99 == 0 || traffic.Nodes[1].Rate != 0 || len(traffic.Proxies) != 1 {
		t.Errorf("got %+v", traffic)
	}
	if len(traffic.Slots) != 1 || traffic.Slots[0].Node != primary || len(traffic.Keys) != 1 || traffic.Keys[0].Key != "acme" || traffic.Keys[0].Node != primary {
		t.Errorf("the busiest slots are %+v, the keys %+v", traffic.Slots, traffic.Keys)
	}
	if seen := read("/v1/traffic?window=1m", bob); seen.Keys != nil || len(seen.Slots) != 1 {
		t.Errorf("a reader sees %+v", seen)
	}
	if seen := read("/v1/traffic", ann); time.Duration(seen.Window) != api.TrafficWindows[0] {
		t.Errorf("the default window is %v", seen.Window)
	}
	var seen api.Traffic
	wait.For(t, "two responses about the same time", func() bool { // the rate changes with every second that is measured
		traffic, seen = read("/v1/traffic?window=1m", ann), read("/v1/traffic?window=1m&nodes=n2,none", ann)
		return seen.Measured == traffic.Measured
	})
	if len(seen.Nodes) != 1 || seen.Nodes[0].ID != "n2" || seen.Rate != traffic.Rate {
		t.Errorf("of n2 and none there is %+v", seen)
	}
	if seen := read("/v1/traffic?window=1m&busiest=1", ann); len(seen.Nodes) != 1 || seen.Nodes[0].ID != "n1" || len(seen.Proxies) != 1 {
		t.Errorf("the busiest node is %+v", seen.Nodes)
	}
	if response, content := l.send("GET", "/v1/traffic?window=7s", "", ann); response.StatusCode != http.StatusBadRequest {
		t.Errorf("a window of 7 s: %s", content)
	}
}

// TestUnhealthyNodeIsNotSlow: the beats of a node whose service has failed are on time.
func TestUnhealthyNodeIsNotSlow(t *testing.T) {
	t.Parallel()
	l := newLone(t, nil)
	l.registerTogether(lasting("n2", 2), api.Registration{ID: "n1", Address: "127.0.0.1:1"})
	wait.For(t, "slots on all nodes", func() bool { return len(l.first.local.State().Slots.Held()) == 2 })
	wait.For(t, "the node to be down", func() bool {
		l.send("POST", "/v1/nodes/n1/beat", `{"unhealthy":"the disk hangs"}`)
		return l.first.local.State().Nodes.Get("n1").Status == api.NodeDown
	})
	l.send("POST", "/v1/nodes/n1/beat", `{}`)
	_, content := l.send("GET", "/v1/traffic?window=1m", "")
	var traffic api.Traffic
	decodeJSON(t, content, &traffic)
	if len(traffic.Nodes) != 2 || traffic.Nodes[0].Slow != "" {
		t.Errorf("got %+v", traffic.Nodes)
	}
	_, content = l.send("GET", "/v1/nodes/n1", "")
	var node api.Node
	if decodeJSON(t, content, &node); node.Unhealthy != "" {
		t.Errorf("after a healthy beat: %+v", node)
	}
}

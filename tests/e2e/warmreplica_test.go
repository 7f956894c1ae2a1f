//go:build e2e

package e2e

import (
	"context"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestWarmReplica: when a node is killed, the service on the replica has the state in memory already.
func TestWarmReplica(t *testing.T) {
	t.Parallel()
	app, err := filepath.Abs("testdata/warmreplica.py")
	if err != nil {
		t.Fatal(err)
	}
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "path:/{key}", "--slots", "256", "--plan-delay", "100ms"},
	})
	processes := make(map[api.NodeID]*cluster.Process)
	for _, id := range []api.NodeID{"a1", "a2"} {
		processes[id] = startStatefulWith(t, c, string(id), []string{"--warm-replicas", "--health", "/memory"}, "python3", app)
	}
	c.Settle()
	add := func(word, want string) {
		t.Helper()
		if status, body := sendTo(t, http.MethodPost, "http://"+c.ProxyAddrs[0]+"/acme", word); status != http.StatusOK || body != want {
			t.Errorf("%d %q, want %q", status, body, want)
		}
	}
	add("one,", "one, after 1 loads")
	add("two,", "one,two, after 1 loads")
	add("three,", "one,two,three, after 1 loads")
	at, err := c.Client.Locate(t.Context(), []byte("acme"))
	if err != nil {
		t.Fatal(err)
	}
	c.Await("the replica to have the state in memory", func(context.Context) bool {
		_, body := sendTo(t, http.MethodGet, "http://"+at.Replicas[1].Address+"/memory", "")
		return body == "one,two,three,"
	})
	processes[at.Replicas[0].ID].Kill()
	awaitTakenOver(t, c, at.Replicas[0].ID)
	add("four,", "one,two,three,four, after 0 loads")
}

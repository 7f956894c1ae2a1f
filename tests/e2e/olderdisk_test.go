//go:build e2e

package e2e

import (
	"context"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestOlderDiskReturnsFirst: after all nodes were killed, n1 starts first, from a copy of its directory that is older than its last
// start and its last writes. It serves nothing, and the doctor says why. When the others are back, nothing is lost.
func TestOlderDiskReturnsFirst(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"}})
	keys, n1, snapshot := keysOf(t, c, "", 24), c.Nodes[0], t.TempDir()+"/n1"
	storeAll := func(value string) {
		for _, key := range keys {
			store(t, c, key, []byte(value))
		}
	}
	storeAll("old")
	n1.Stop()
	if err := os.CopyFS(snapshot, os.DirFS(c.Dir("n1"))); err != nil {
		t.Fatal(err)
	}
	n1.Start()
	stead(t, c, "nodes", "wait", "n1")
	storeAll("new")
	for _, node := range []*cluster.Process{c.Nodes[1], c.Nodes[2], n1} {
		node.Kill()
	}
	if err := os.RemoveAll(c.Dir("n1")); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(c.Dir("n1"), os.DirFS(snapshot)); err != nil {
		t.Fatal(err)
	}

	n1.Start()
	c.Await("the doctor to name the older disk, and the slots that wait", func(context.Context) bool {
		output, _ := steadTry(t, c, "doctor")
		return strings.Contains(output, "node n1 has returned with an older disk") && strings.Contains(output, "n2 is down") && strings.Contains(output, "n3 is down")
	})
	for _, key := range keys {
		if got := must(t, http.MethodGet, kvURL(c.ProxyAddrs[0], key), nil); got.status != http.StatusServiceUnavailable {
			t.Errorf("%s with n1 alone: %d %s", key, got.status, got.body)
		}
	}
	c.Nodes[1].Start()
	c.Nodes[2].Start()
	stead(t, c, "slots", "--wait")
	c.Settle()
	for _, key := range keys {
		if got := must(t, http.MethodGet, kvURL(c.ProxyAddrs[0], key), nil); string(got.body) != "new" {
			t.Errorf("%s: %d %s", key, got.status, got.body)
		}
	}
}

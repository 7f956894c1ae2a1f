//go:build e2e

package e2e

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestKindOfNodes: a sidecar with state in memory founds the kind. Other kinds end with 78, until an operator changes it.
func TestKindOfNodes(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, State: api.StateManaged})
	service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(service.Close)
	start := func(id string, args ...string) *cluster.Process {
		args = append(args, "--id", id, "--data-dir", c.Dir(id), "--listen", cluster.FreeAddress(t), "--control", c.APIs[0])
		if args[0] == "sidecar" {
			args = append(args, "--caches=false", "--upstream", service.Listener.Addr().String())
		}
		return cluster.Run(t, id, cluster.Binary(t), args...)
	}
	joins := func(id string, args ...string) *cluster.Process {
		t.Helper()
		node := start(id, args...)
		c.Await(id+" to register", func(context.Context) bool { return strings.Contains(node.Output(), "msg=registered") })
		return node
	}
	refused := func(want, id string, args ...string) {
		t.Helper()
		node := start(id, args...)
		if code := node.Ended(); code != 78 || !strings.Contains(node.Output(), want) {
			t.Errorf("%v has ended with %d, and does not say %q:\n%s", args, code, want, node.Output())
		}
	}
	const memory = "are of kind memory (stead sidecar --memory-state)"
	both := []string{"sidecar", "--memory-state", "--sqlite", t.TempDir() + "/{key}.db"}
	first := joins("n1", "sidecar", "--memory-state")
	refused(memory, "n2", "node")
	refused(memory, "n3", "sidecar")
	refused(memory, "n4", "sidecar", "--hooks")
	refused("stead cluster set kind=sqlite+memory", "n5", both...)
	first.Kill()
	refused("it has the state of a node of kind memory", "n1", "node")

	set := cluster.Run(t, "set", cluster.Binary(t), "cluster", "set", "kind=sqlite+memory", "--control", c.APIs[0])
	if set.Ended() != 0 {
		t.Fatal(set.Output())
	}
	joins("n1", both...)
	refused("are of kind sqlite+memory", "n6", "sidecar", "--memory-state")
	joins("n2", "sidecar", "--memory-state", "--sqlite", t.TempDir()+"/{key}.db") // with the directory of a node that was refused
}

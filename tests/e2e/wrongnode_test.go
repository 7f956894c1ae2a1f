//go:build e2e

package e2e

import (
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestAddressOfAnotherCluster: while the control plane cannot be reached, a node ends, and a node of another cluster gets its
// address. That node stores no write of the first cluster's proxy. The first node serves again once it has its address back.
func TestAddressOfAnotherCluster(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 1})
	other := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1})
	c.Members[0].Pause()
	c.Nodes[0].Kill()
	foreign := other.AddNode("--listen", c.NodeAddrs[0])
	other.Settle()
	for i := range 200 {
		key := keyNumber(i)
		got := must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], key), []byte("x"))
		if got.status != http.StatusServiceUnavailable || !strings.Contains(string(got.body), string(api.CodeOwnerDown)) {
			t.Fatalf("%s: %d %s", key, got.status, got.body)
		}
		if got := must(t, http.MethodGet, kvURL(other.ProxyAddrs[0], key), nil); got.status != http.StatusNotFound {
			t.Fatalf("%s in the other cluster: %d %s", key, got.status, got.body)
		}
	}
	const logged = "a node's address is used by a node of another cluster"
	if count := strings.Count(c.Proxies[0].Output(), logged); count != 1 {
		t.Errorf("the proxy has logged %d times that %s", count, logged)
	}
	c.Members[0].Signal(syscall.SIGCONT)
	foreign.Stop()
	c.Nodes[0].Start()
	awaitServedAgain(t, c, [][]byte{keyNumber(0)})
}

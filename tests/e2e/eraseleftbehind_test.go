//go:build e2e && linux

package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestEraseWithStateNone: a node deletes the state of a slot that moves. So an erasure succeeds, and no old value returns with the slot.
func TestEraseWithStateNone(t *testing.T) {
	t.Parallel()
	c := &erasingCluster{t: t, Cluster: cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 2, ControlArgs: []string{"--slots", "256"}})}
	view, err := c.Client.Ring(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	keys := map[api.Slot]string{} // in two slots of n1
	for i := 0; len(keys) < 2; i++ {
		key := fmt.Sprint("key", i)
		if _, _, primary, _ := view.Locate([]byte(key)); primary.ID == "n1" {
			keys[view.Slot([]byte(key))] = key
		}
	}
	var erased, changed string
	for _, key := range keys {
		erased, changed = key, erased
		putValue(t, c.Cluster, key, "first")
	}
	stead(t, c.Cluster, "nodes", "drain", "n1")
	c.Settle()
	putValue(t, c.Cluster, erased, "second")
	putValue(t, c.Cluster, changed, "second")
	c.erase(erased, 0, "erased on all nodes")

	stead(t, c.Cluster, "nodes", "undrain", "n1")
	stead(t, c.Cluster, "nodes", "drain", "n2")
	c.Settle()
	for _, key := range keys {
		var got resp
		wait.For(t, "n1 to serve "+key, func() bool {
			got, err = try(t.Context(), "GET", kvURL(c.ProxyAddrs[0], []byte(key)), nil)
			return err == nil && got.status < http.StatusInternalServerError
		})
		if got.status != http.StatusNotFound {
			t.Errorf("%s: %d %s", key, got.status, got.body)
		}
	}
}

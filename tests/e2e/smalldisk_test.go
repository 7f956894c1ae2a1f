//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestSmallDiskGetsWhatFits: a node joins whose disk is too small for its share. It gets less, and the other node cannot be drained.
func TestSmallDiskGetsWhatFits(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 1, ControlArgs: []string{"--slots", "256"}})
	startSQLiteNode(t, c, "n1", true)
	c.Settle()
	const count, size = 120, 512 << 10
	value := make([]byte, size)
	for i := range count {
		_, _ = rand.Read(value)
		if got := must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], keyNumber(i)), value); got.status >= http.StatusBadRequest {
			t.Fatalf("%d %s", got.status, got.body)
		}
	}
	c.Await("the leader to know the sizes", func(ctx context.Context) bool {
		load, err := c.Client.Load(ctx)
		return err == nil && load.Nodes[0].Bytes > count*size*9/10
	})
	dir, upstream := filepath.Join(t.TempDir(), "disk"), cluster.FreeAddress(t)
	cluster.SmallDisk(t, dir, "32m")
	args := []string{"sidecar", "--id", "n2", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir(),
		"--sqlite", filepath.Join(dir, "{key}.db"), "--upstream", upstream, "--"}
	small := c.Run(t, "n2", cluster.Binary(t), slices.Concat(args, strings.Fields(*faultsService), []string{"127.0.0.1", port(upstream), dir})...)
	defer small.Stop() // before the disk is unmounted
	c.Await("n2 to have its slots", func(ctx context.Context) bool {
		changes, err := c.Client.Changes(ctx, 0, 1)
		return err == nil && changes.Changes[0].Node == "n2" && changes.Changes[0].Status == api.ChangeDone
	})
	node, err := c.Client.Node(t.Context(), "n2")
	if err != nil || node.Slots == 0 || node.Slots >= 128 || node.Store.Full != "" {
		t.Fatalf("%+v, %+v, %v", node, node.Store, err)
	}
	if _, err := c.Client.Drain(t.Context(), "n1"); api.CodeOf(err) != api.CodeConflict || !strings.Contains(err.Error(), "node n2 would need") {
		t.Errorf("the drain of n1: %v", err)
	} else {
		t.Log(node.Slots, node.Store, err)
	}
}

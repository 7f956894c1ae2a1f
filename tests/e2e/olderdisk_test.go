//go:build e2e

package e2e

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestOlderDiskReturnsFirst: after all nodes were killed, n1 starts first, from a copy of its directory that is older than its last
// start and its last writes. It serves nothing, and the doctor says why. When the others are back, nothing is lost.
func TestOlderDiskReturnsFirst(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"}})
	keys, n1 := keysOf(t, c, "", 24), c.Nodes[0]
	storeInAll(t, c, keys, "old")
	restore := snapshotDisk(t, c, n1)
	storeInAll(t, c, keys, "new")
	for _, node := range []*cluster.Process{c.Nodes[1], c.Nodes[2], n1} {
		node.Kill()
	}
	restore()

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
	expectSettledWith(t, c, keys, "new")
}

// TestFewerReplicasDuringPowerCut: three replicas become two while n1 is without power, and then the others lose it too. They return with
// older disks. The slots wait for n1, which has all writes, although enough replicas were in sync without it.
func TestFewerReplicasDuringPowerCut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 3,
		ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"}})
	keys, n1, n2, n3 := keysOf(t, c, "", 24), c.Nodes[0], c.Nodes[1], c.Nodes[2]
	storeInAll(t, c, keys, "old")
	restore2, restore3 := snapshotDisk(t, c, n2), snapshotDisk(t, c, n3)
	storeInAll(t, c, keys, "new")
	n1.Pause() // a machine without power does not refuse connections
	stead(t, c, "cluster", "set", "replicas=2")
	awaitDoctor := func(says string) {
		c.Await("the doctor to say "+says, func(context.Context) bool {
			output, _ := steadTry(t, c, "doctor")
			return strings.Contains(output, says)
		})
	}
	awaitDoctor("n1 is down")
	for _, node := range c.Nodes {
		node.Kill()
	}
	restore2()
	restore3()
	n2.Start()
	n3.Start()
	awaitDoctor("node n2 has returned with an older disk")
	awaitDoctor("node n3 has returned with an older disk")
	n1.Start()
	expectSettledWith(t, c, keys, "new")
}

func storeInAll(t *testing.T, c *cluster.Cluster, keys [][]byte, value string) {
	t.Helper()
	for _, key := range keys {
		store(t, c, key, []byte(value))
	}
}

// snapshotDisk restarts a node, and copies its directory in between. restore puts the copy in place while the node is down.
func snapshotDisk(t *testing.T, c *cluster.Cluster, node *cluster.Process) (restore func()) {
	t.Helper()
	dir, snapshot := c.Dir(node.Name), t.TempDir()+"/disk"
	node.Stop()
	if err := os.CopyFS(snapshot, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	node.Start()
	stead(t, c, "nodes", "wait", node.Name)
	return func() {
		if err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(snapshot))); err != nil {
			t.Fatal(err)
		}
	}
}

// expectSettledWith waits until all slots have settled, and checks the value of each key.
func expectSettledWith(t *testing.T, c *cluster.Cluster, keys [][]byte, value string) {
	t.Helper()
	stead(t, c, "slots", "--wait")
	c.Settle()
	for _, key := range keys {
		if got := must(t, http.MethodGet, kvURL(c.ProxyAddrs[0], key), nil); string(got.body) != value {
			t.Errorf("%s: %d %s", key, got.status, got.body)
		}
	}
}

//go:build e2e

package e2e

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestRestartsDrivenByWait restarts one node after another under load. Only `stead nodes wait` says when the next one may
// stop, also right after a node was killed, when the control plane still believes that it is up.
func TestRestartsDrivenByWait(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startManaged(t, 2, 3, 256)
	load := startSteadyLoad(t, c, sendWithRetry, keysOf(t, c, "", restartKeys), restartInterval)
	began := time.Now()
	for i, node := range c.Nodes {
		id := "n" + string(rune('1'+i))
		node.Stop()
		node.Start()
		stead(t, c, "nodes", "wait", id, "--timeout", cluster.Timeout.String())
		expectCopies(t, c, 2)
	}
	logTime(t, "restarting three nodes", time.Since(began))
	load.end()
	load.checkNoFailures(t, 100)

	c.Nodes[0].Kill()
	if output, err := steadTry(t, c, "nodes", "wait", "--timeout", "1s"); err == nil || !strings.Contains(output, "not safe after 1s") {
		t.Errorf("right after n1 was killed: %v %s", err, output)
	}
	c.Await("n1 to be down", func(ctx context.Context) bool {
		node, err := c.Client.Node(ctx, "n1")
		return err == nil && node.Status == api.NodeDown
	})
	if output := stead(t, c, "slots"); !strings.Contains(output, "slots have 1 copy, instead of 2, because n1 is down; other nodes copy these slots from ") {
		t.Errorf("stead slots prints\n%s", output)
	}
	c.Nodes[0].Start()
	stead(t, c, "nodes", "wait", "n1", "--timeout", cluster.Timeout.String())
	expectCopies(t, c, 2)

	c.Nodes[1].Signal(syscall.SIGTERM) // the node still serves for a while, and hands its slots over
	if output, err := steadTry(t, c, "slots", "--wait", "--timeout", "1s"); err == nil || !strings.Contains(output, "not safe after 1s") {
		t.Errorf("while n2 stops: %v %s", err, output)
	}
}

// expectCopies checks that every slot has a number of copies on nodes that are up.
func expectCopies(t *testing.T, c *cluster.Cluster, copies int) {
	t.Helper()
	feed, err := c.Client.Slots(latest(t.Context()))
	if err != nil {
		t.Fatal(err)
	}
	up := map[api.NodeID]api.SlotNode{}
	for _, node := range feed.Nodes {
		up[node.ID] = node
	}
	for _, slot := range feed.Slots {
		health := slot.HealthOf(copies, func(r api.Replica) bool { return up[r.Node].IsUp(r) })
		if health != api.SlotSettled && health != api.SlotMoving {
			t.Fatalf("slot %d is %s: %+v", slot.Slot, health, slot)
		}
	}
}

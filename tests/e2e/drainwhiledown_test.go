//go:build e2e

package e2e

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestDrainWhileANodeIsDown: one of five nodes was killed, and another one is drained under load. The drain ends long before
// the control plane replaces the dead node, and every slot then has two copies on the other nodes. When the dead node is back,
// it gets its share again.
func TestDrainWhileANodeIsDown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startManaged(t, 2, 5, 256)
	load := startSteadyLoad(t, c, sendWithRetry, keysOf(t, c, "n1", restartKeys), restartInterval)
	c.Nodes[2].Kill()
	awaitDown(c, "n3")
	began := time.Now()
	stead(t, c, "nodes", "drain", "n5")
	logTime(t, "draining n5 while n3 is down", time.Since(began))
	load.end()
	load.checkNoFailures(t, 100)
	feed, err := c.Client.Slots(latest(t.Context()))
	if err != nil {
		t.Fatal(err)
	}
	for _, slot := range feed.Slots {
		if slot.Holds("n5") {
			t.Fatalf("n5 still has slot %d: %+v", slot.Slot, slot)
		}
	}
	c.Await("the drain to be done", func(ctx context.Context) bool {
		list, err := c.Client.Changes(ctx, 0, 10)
		drained := slices.IndexFunc(list.Changes, func(change api.Change) bool { return change.Kind == "drain" })
		return err == nil && list.Changes[drained].Status == api.ChangeDone
	})
	c.Nodes[2].Start()
	awaitShare(c, "n3", 2*256/4)
}

// TestDrainThatNeedsNoDetour: the drained node shares no slot with the one that is down. That one gets its share all the same.
func TestDrainThatNeedsNoDetour(t *testing.T) {
	t.Parallel()
	c := startManaged(t, 1, 3, 256)
	c.Nodes[0].Kill()
	awaitDown(c, "n1")
	stead(t, c, "nodes", "drain", "n3")
	c.Nodes[0].Start()
	awaitShare(c, "n1", 256/2)
}

func awaitShare(c *cluster.Cluster, id api.NodeID, slots int) {
	c.Await(string(id)+" to have its share", func(ctx context.Context) bool {
		feed, err := c.Client.Slots(ctx)
		held := 0
		for _, slot := range feed.Slots {
			if slot.Holds(id) {
				held++
			}
		}
		return err == nil && held >= slots
	})
}

// TestDrainSaysWhatItWaitsFor: of three nodes one was killed, so only one could hold what a drained node has. The drain says
// what to do, and keeps the second copies until then.
func TestDrainSaysWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	c := startManaged(t, 2, 3, 256)
	c.Nodes[0].Kill()
	awaitDown(c, "n1")
	if output := stead(t, c, "nodes", "drain", "n2", "--no-wait", "-o", "json"); !strings.Contains(output, "slots wait for n1, which is down: start it, or add a node") {
		t.Errorf("the drain prints\n%s", output)
	}
	for _, command := range [][]string{{"slots"}, {"ring", "history"}, {"doctor"}} {
		if output, _ := steadTry(t, c, command...); !strings.Contains(output, "to go on with fewer copies: stead nodes remove n1") {
			t.Errorf("stead %s prints\n%s", strings.Join(command, " "), output)
		}
	}
	stead(t, c, "nodes", "remove", "n1")
	stead(t, c, "nodes", "drain", "n2")
}

func awaitDown(c *cluster.Cluster, id api.NodeID) {
	c.Await(string(id)+" to be down", func(ctx context.Context) bool {
		node, err := c.Client.Node(ctx, id)
		return err == nil && node.Status == api.NodeDown
	})
}

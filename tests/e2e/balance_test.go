//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestBalance sends all requests to keys of one node. The leader spreads them, and no request fails.
func TestBalance(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startManaged(t, 2, 3, 256)
	keys := keysOf(t, c, "n1", 24)
	load := startSteadyLoad(t, c, sendWithRetry, keys, 200*time.Millisecond)
	steadRefuses(t, c, "neither count nor load", "cluster", "set", "balance=size")

	page := browser.Open(t, "http://"+c.APIs[0]+"/ui/#/moves")
	page.Await("Of its share", "300 %") // before the leader may even it out
	stead(t, c, "cluster", "set", "balance=load")
	page.Await("The leader does not balance now")
	page.Click("Even out the load …")
	page.Await("Even out the load?")

	var round api.Change
	if !wait.Within(10*time.Minute, func() bool {
		history, _ := c.Client.Changes(t.Context(), 0, 100) // it is asked again
		at := slices.IndexFunc(history.Changes, func(change api.Change) bool { return change.Kind == "balance" && change.Status == api.ChangeDone })
		if at >= 0 {
			round = history.Changes[at]
		}
		return at >= 0
	}) {
		t.Fatalf("no round has ended:\n%s", stead(t, c, "ring", "load"))
	}
	if !strings.HasPrefix(round.Detail, "the load of n1 is ") || round.Progress.Done > len(keys) {
		t.Errorf("the round is %+v", round)
	}
	c.Settle()
	for _, node := range steadCode[api.ClusterLoad](t, c, 0, "ring", "load").Nodes {
		if node.Rate == 0 || node.Bytes == 0 || node.FreeDisk == nil || node.FreeMemory == nil || (node.Placed < 0) != (node.ID == "n1") {
			t.Errorf("after the round: %+v", node)
		}
	}
	load.end()
	load.checkNoFailures(t, len(keys))
	if faults := page.Faults(); len(faults) > 0 {
		t.Errorf("the console: %v", faults)
	}
}

// TestPins pins a key under load. The pin outlasts a join, and gives way while its node is down.
func TestPins(t *testing.T) {
	t.Parallel()
	c := startManaged(t, 2, 3, 256)
	keys := keysOf(t, c, "n1", 4)
	load, key := startSteadyLoad(t, c, sendWithRetry, keys, 50*time.Millisecond), string(keys[0])
	steadRefuses(t, c, "no node n9", "keys", "pin", key, "--node", "n9")
	if plan := steadCode[api.RingPlan](t, c, 0, "keys", "pin", key, "--node", "n3", "--alone"); strings.Contains(plan.Cause, key) {
		t.Errorf("the history names the key: %s", plan.Cause)
	}
	c.AddNode()
	c.Await("n4 to get slots", func(ctx context.Context) bool {
		node, err := c.Client.Node(ctx, "n4")
		return err == nil && node.Slots > 0
	})
	awaitPinned(t, c, true)
	if node, err := c.Client.Node(t.Context(), "n3"); err != nil || node.Slots != 1 {
		t.Errorf("n3 serves %d slots: %v", node.Slots, err)
	}
	slot := steadCode[api.PinList](t, c, 0, "keys", "pin").Pins[0].Slot
	steadRefuses(t, c, "pinned to n3", "slots", "move", fmt.Sprint(slot), "--node", "n4")
	other := (slot + 1) % 256
	stead(t, c, "slots", "move", fmt.Sprint(other), "--node", "n4")
	c.Await("the slot to be on n4", func(ctx context.Context) bool { // the feed of a follower may not have the move yet
		moved, err := c.Client.Slot(ctx, other)
		return err == nil && moved.Primary == "n4"
	})
	c.Settle()

	c.Nodes[2].Stop()
	awaitPinned(t, c, false)
	c.Nodes[2].Start()
	awaitPinned(t, c, true)
	load.end()
	load.checkNoFailures(t, len(keys))

	stead(t, c, "keys", "delete", key, "--yes")
	if pins := steadCode[api.PinList](t, c, 0, "keys", "pin").Pins; len(pins) > 0 {
		t.Errorf("a deleted key is pinned: %+v", pins)
	}
}

// awaitPinned waits until the only pinned key is served by its node and all slots have settled, or until another node serves it.
func awaitPinned(t *testing.T, c *cluster.Cluster, isPinned bool) {
	t.Helper()
	c.Await("the pinned key to move", func(ctx context.Context) bool {
		list, err := c.Client.Pins(ctx)
		return err == nil && len(list.Pins) == 1 && (list.Pins[0].Primary == list.Pins[0].Node) == isPinned
	})
	if isPinned {
		c.Settle()
	}
}

package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// A slot cannot be sealed while a replica joins. A node that stops waits until that replica has joined or is removed, and
// then hands the slot over.
func TestHandOverAllWhileReplicaJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 3)[0]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		tc.await(7, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
		s := n1.slots.get(7)
		s.mu.Lock()
		s.primary.pending = append(s.primary.pending, api.Replica{Node: "n3", Store: storeID("n3")})
		s.mu.Unlock()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := n1.HandOverAll(ctx); err != nil {
			t.Fatal(err)
		}
		tc.await(7, "n2 to be primary", func(c api.SlotConfig) bool { return c.Primary == "n2" })
	})
}

// stopAsIntended stops a node after it has handed over its slots and said that it leaves.
func (tc *testCluster) stopAsIntended(n *testNode) {
	if err := n.HandOverAll(tc.t.Context()); err != nil {
		tc.t.Fatal(err)
	}
	tc.mu.Lock()
	tc.index++
	node := tc.nodes[n.self.Node]
	node.Status, node.Left = api.NodeDown, true
	tc.nodes[n.self.Node] = node
	tc.mu.Unlock()
	tc.sendConfigs()
	tc.stop(n)
}

// A node that is restarted stays in the in-sync sets of slots without requests, so that they need not change. A request does not
// wait for the node.
func TestRestartOfFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		for _, slot := range []api.Slot{7, 8} {
			tc.want(slot, "n1", "n2")
			nodes[0].put(t, slot, "a", "1")
			tc.await(slot, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
		}
		epoch := nodes[0].SlotStatus(8).Epoch
		tc.stopAsIntended(nodes[1])
		time.Sleep(2 * nodes[0].options.AckTimeout)
		began := time.Now()
		nodes[0].put(t, 7, "a", "2")
		nodes[0].get(t, 7, "a", "2")
		if took := time.Since(began); took > nodes[0].options.AckTimeout/2 {
			t.Errorf("a write and a read took %v", took)
		}
		tc.start("n2")
		tc.await(7, "both replicas to be in sync again", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
		nodes[0].put(t, 8, "a", "2")
		if now := nodes[0].SlotStatus(8).Epoch; now != epoch {
			t.Errorf("the slot without requests is in epoch %d, was in %d", now, epoch)
		}
	})
}

// A read that comes first does not wait for a node that has stopped, either.
func TestReadAfterFollowerStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		tc.want(7, "n1", "n2")
		nodes[0].put(t, 7, "a", "1")
		tc.await(7, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
		tc.stopAsIntended(nodes[1])
		began := time.Now()
		nodes[0].get(t, 7, "a", "1")
		if took := time.Since(began); took > nodes[0].options.AckTimeout/2 {
			t.Errorf("a read took %v", took)
		}
	})
}

// A node that stopped stays in the in-sync set if the slot would refuse writes without it. They wait for it as for any other.
func TestWritesWaitForStoppedNodeIfTheyNeedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		tc.settings.MinInSync = 2
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		tc.want(7, "n1", "n2")
		tc.await(7, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
		nodes[0].put(t, 7, "a", "1")
		tc.stopAsIntended(nodes[1])
		written := make(chan struct{})
		go func() { defer close(written); nodes[0].put(t, 7, "a", "2") }()
		time.Sleep(nodes[0].options.AckTimeout / 4)
		if isr := tc.isr(7); len(isr) != 2 {
			t.Errorf("the in-sync set is %v", isr)
		}
		tc.start("n2")
		<-written
	})
}

// A stopping node that gets a slot of another one, which has stopped already, does not take that one out of the in-sync set. If it
// does not stop, it does so at once, and serves the slot.
func TestSlotOfStoppedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, stopping := range []bool{true, false} {
			tc := newTestCluster(t, 2)
			nodes := startNodes(tc, 2)
			tc.want(7, "n1", "n2")
			nodes[0].put(t, 7, "a", "1")
			tc.await(7, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
			nodes[1].leaving.Store(stopping)
			tc.stop(nodes[0])
			tc.mu.Lock()
			tc.index++
			node := tc.nodes["n1"]
			node.Status, node.Left = api.NodeDown, true
			tc.nodes["n1"] = node
			c := tc.configs[7]
			c.Epoch, c.Primary, c.ISR = c.Epoch+1, "n2", []api.Replica{nodes[1].self, nodes[0].self}
			tc.configs[7] = c
			tc.mu.Unlock()
			tc.sendConfigs()
			if stopping {
				time.Sleep(2 * nodes[1].options.AckTimeout)
				if isr := tc.isr(7); len(isr) != 2 {
					t.Errorf("the in-sync set is %v", isr)
				}
			} else {
				nodes[1].get(t, 7, "a", "1")
			}
			tc.stopAll()
		}
	})
}

// If all nodes stop, the in-sync sets stay as they are, so that the cluster can begin with whichever node starts first.
func TestInSyncSetsStayIfAllNodesStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		tc.want(7, "n1", "n2")
		nodes[0].put(t, 7, "a", "1")
		tc.await(7, "both replicas to be in sync", func(c api.SlotConfig) bool { return len(c.ISR) == 2 })
		nodes[0].leaving.Store(true)
		tc.stopAsIntended(nodes[1])
		nodes[0].slots.get(7).reconcile(time.Now())
		if isr := tc.isr(7); len(isr) != 2 {
			t.Errorf("the in-sync set is %v", isr)
		}
	})
}

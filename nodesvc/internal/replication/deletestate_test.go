package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// After a restore the control plane may give a slot to other nodes before this node has reported what it holds of it. The node
// keeps its state until it has registered in the new generation.
func TestStateIsKeptUntilReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		tc.want(7, "n1")
		n1.put(t, 7, "a", "1")
		tc.mu.Lock()
		tc.configs = map[api.Slot]api.SlotConfig{} // the configurations below are sent without tc
		listed := []api.SlotNode{tc.nodes["n1"], tc.nodes["n2"]}
		tc.mu.Unlock()
		epoch := api.EpochFloor(2) + 2
		sendConfig := func(index uint64) {
			n1.ApplyConfigs(api.SlotFeed{
				Cursor: api.SlotCursor{Generation: 2, Index: index}, Settings: tc.settings, Nodes: listed,
				Slots: []api.SlotConfig{{Slot: 7, Epoch: epoch, Primary: "n2", ISR: []api.Replica{n2.self}, Want: []api.NodeID{"n2"}}},
			})
		}
		sendConfig(5)
		s := n1.slots.get(7)
		n1.receive(n2.self, Start{SlotEpoch: SlotEpoch{7, epoch}, Primary: n2.self, ISR: []api.Replica{n2.self}, History: []ownership.EpochStart{{Epoch: epoch, Start: 1}}})
		for range 5 {
			n1.reconciles.add(s)
			s.reconcile(time.Now())
		}
		if got := n1.service.get(7, "a"); got != "1" || n1.SlotStatus(7).State == Serving {
			t.Fatalf("before it has registered its state is %q, want 1, and its status %+v", got, n1.SlotStatus(7))
		}
		n1.Registered(api.SlotCursor{Generation: 2, Index: 9})
		sendConfig(10)
		s.waitFor(t, "the state to be deleted", func() bool { return n1.service.get(7, "a") == "" })
	})
}

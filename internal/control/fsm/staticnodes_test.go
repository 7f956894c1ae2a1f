package fsm

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func checked(id string, port int) api.Registration {
	registration := node(id, port)
	registration.Lease, registration.Check, registration.OnDown = api.LeaseNone, &api.Check{HTTP: "/"}, api.OnDownReset
	return registration
}

func newHistoryThatLends(t *testing.T) *script {
	h := newHistory(t)
	h.must(Level{Level: api.CacheLevel})
	return h
}

func (h *script) expectNode(id api.NodeID, status api.NodeStatus, slots int) {
	h.t.Helper()
	node := h.state.Nodes.Get(id)
	if held := h.state.Slots.Held()[node.Index]; node.Status != status || held != slots {
		h.t.Errorf("%s is %s with %d slots, want %s with %d", id, node.Status, held, status, slots)
	}
}

func TestOnlyACheckBringsAStaticNodeUp(t *testing.T) {
	h := newHistoryThatLends(t)
	h.must(ringstate.Register{Registration: checked("n1", 1)})
	h.must(ringstate.Register{Registration: checked("n2", 2)})
	h.expectNode("n1", api.NodeSuspect, 0)
	h.refuse(api.CodeNoNodes, ringstate.Rebalance{})
	h.status("n1", api.NodeUp)
	h.status("n2", api.NodeUp)
	h.spread("n1", "n2")

	before := h.state.Nodes.Get("n1")
	if result := h.must(ringstate.Register{Registration: checked("n1", 1)}); result.Node != before || result.Change != 0 {
		t.Errorf("a repetition has changed the node to %+v, with change %d", result.Node, result.Change)
	}
	h.must(ringstate.Register{Registration: checked("n1", 3)})
	h.expectNode("n1", api.NodeSuspect, 0) // its new address gets no requests yet
	h.status("n1", api.NodeDown)
	other := checked("n1", 3)
	other.Check.HTTP = "/healthz"
	h.must(ringstate.Register{Registration: other})
	h.expectNode("n1", api.NodeDown, 0)

	other.Check = nil
	h.must(ringstate.Register{Registration: other})
	h.spread("n1", "n2")
	h.expectNode("n1", api.NodeUp, 128)
}

func TestOneNodeIsUpAtAnAddress(t *testing.T) {
	h := newHistoryThatLends(t)
	h.must(ringstate.Register{Registration: checked("old", 1)})
	h.refuse(api.CodeAddressInUse, ringstate.Register{Registration: checked("new", 1)})
	h.status("old", api.NodeDown)
	h.must(ringstate.Register{Registration: checked("new", 1)})
	for _, status := range []api.NodeStatus{api.NodeUp, api.NodeDown} { // the check of the old id would reach the new server
		h.status("new", status)
		h.status("old", api.NodeUp)
		h.expectNode("old", api.NodeDown, 0)
	}
	h.must(ringstate.Register{Registration: checked("old", 1)})
	h.status("new", api.NodeUp)
	h.status("old", api.NodeUp)
	h.expectNode("new", api.NodeDown, 0)
	h.expectNode("old", api.NodeUp, 0)
}

func TestCachesHaveNoNodeThatWaits(t *testing.T) {
	h := newHistoryThatLends(t)
	h.must(ringstate.Register{Registration: node("n1", 1)})
	h.refuse(api.CodeConflict, ringstate.Settings{Cache: new(true)})
	h.must(ringstate.Remove{Node: "n1"})
	h.must(ringstate.Settings{Cache: new(true)})
	waiting := node("n1", 1)
	waiting.OnDown = api.OnDownWait
	h.refuse(api.CodeServiceMismatch, ringstate.Register{Registration: waiting})
	if result := h.must(ringstate.Register{Registration: node("n1", 1)}); !result.Node.ResetsOnDown() {
		t.Errorf("the default is on_down %s", result.Node.Registration.OnDown)
	}
}

func TestStatelessServiceIsNoCache(t *testing.T) {
	settings := testSettings()
	settings.Cache, settings.NoKey, settings.Keys = true, api.NoKeyAny, []string{}
	h := &script{t: t, state: New()}
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: api.CacheEpochLevel})
	h.must(ringstate.Register{Registration: node("n1", 1)})
	h.spread("n1")
	if epoch := h.state.Nodes.Get("n1").CacheEpoch; epoch != 0 {
		t.Errorf("the node has the cache epoch %d", epoch)
	}
	h.must(ringstate.Register{Registration: node("n2", 2)})
	h.spread("n1", "n2")
	spread := h.newest()
	h.status("n2", api.NodeDown)
	for _, change := range []*history.Change{spread, h.newest()} {
		if change.Progress.Done == 0 || change.Lossy || change.LeavesState > 0 {
			t.Errorf("slots must move, and leave no state: %+v", change)
		}
	}
	h.refuse(api.CodeConflict, ringstate.Settings{Keys: []string{"url"}, Force: true})
	h.refuse(api.CodeConflict, ringstate.Settings{Cache: new(false)})
}

// TestCacheReturnsWithHigherEpochs: proxies take the lowest epoch of a node's slots for api.HeaderCacheEpoch.
func TestCacheReturnsWithHigherEpochs(t *testing.T) {
	h := newHistoryThatLends(t)
	h.must(ringstate.Settings{Cache: new(true)})
	h.must(ringstate.Register{Registration: node("n1", 1)})
	h.must(ringstate.Register{Registration: node("n2", 2)})
	h.spread("n1", "n2")
	for range 3 {
		h.status("n2", api.NodeDown)
		h.status("n2", api.NodeUp)
		h.spread("n1", "n2")
	}
	h.must(ringstate.Maintenance{Node: "n1", For: api.Duration(api.TTLMax)})
	h.status("n1", api.NodeDown)
	h.expectNode("n1", api.NodeDown, 0)
	h.status("n1", api.NodeUp)
	returned := h.state.Number
	h.spread("n1", "n2")
	for number := range h.state.Slots.Count() {
		slot := h.state.Slots.At(ring.Slot(number))
		if slot.Primary == h.state.Nodes.Get("n1").Index && uint64(slot.Epoch) <= returned {
			t.Fatalf("the node was back in ring %d, and has a slot with the epoch %d", returned, slot.Epoch)
		}
	}
}

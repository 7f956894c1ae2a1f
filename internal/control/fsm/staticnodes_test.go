package fsm

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func checked(id string, port int) api.Registration {
	registration := node(id, port)
	registration.Lease, registration.Check, registration.OnDown = api.LeaseNone, &api.Check{HTTP: "/"}, api.OnDownReset
	return registration
}

func newHistoryThatLends(t *testing.T) *history {
	h := newHistory(t)
	h.must(Level{Level: api.CacheLevel})
	return h
}

func (h *history) expectNode(id api.NodeID, status api.NodeStatus, slots int) {
	h.t.Helper()
	node := h.state.Node(id)
	if held := h.state.SlotsHeld()[node.Index]; node.Status != status || held != slots {
		h.t.Errorf("%s is %s with %d slots, want %s with %d", id, node.Status, held, status, slots)
	}
}

func TestOnlyACheckBringsAStaticNodeUp(t *testing.T) {
	h := newHistoryThatLends(t)
	h.must(Register{checked("n1", 1)})
	h.must(Register{checked("n2", 2)})
	h.expectNode("n1", api.NodeSuspect, 0)
	h.refuse(api.CodeNoNodes, Rebalance{})
	h.status("n1", api.NodeUp)
	h.status("n2", api.NodeUp)
	h.spread("n1", "n2")

	before := h.state.Node("n1")
	if result := h.must(Register{checked("n1", 1)}); result.Node != before || result.Change != 0 {
		t.Errorf("a repetition has changed the node to %+v, with change %d", result.Node, result.Change)
	}
	h.must(Register{checked("n1", 3)})
	h.expectNode("n1", api.NodeSuspect, 0) // its new address gets no requests yet
	h.status("n1", api.NodeDown)
	other := checked("n1", 3)
	other.Check.HTTP = "/healthz"
	h.must(Register{other})
	h.expectNode("n1", api.NodeDown, 0)

	other.Check = nil
	h.must(Register{other})
	h.spread("n1", "n2")
	h.expectNode("n1", api.NodeUp, 128)
}

func TestOneNodeIsUpAtAnAddress(t *testing.T) {
	h := newHistoryThatLends(t)
	h.must(Register{checked("old", 1)})
	h.refuse(api.CodeAddressInUse, Register{checked("new", 1)})
	h.status("old", api.NodeDown)
	h.must(Register{checked("new", 1)})
	for _, status := range []api.NodeStatus{api.NodeUp, api.NodeDown} { // the check of the old id would reach the new server
		h.status("new", status)
		h.status("old", api.NodeUp)
		h.expectNode("old", api.NodeDown, 0)
	}
	h.must(Register{checked("old", 1)})
	h.status("new", api.NodeUp)
	h.status("old", api.NodeUp)
	h.expectNode("new", api.NodeDown, 0)
	h.expectNode("old", api.NodeUp, 0)
}

func TestCachesHaveNoNodeThatWaits(t *testing.T) {
	h := newHistoryThatLends(t)
	h.must(Register{node("n1", 1)})
	h.refuse(api.CodeConflict, Settings{Cache: new(true)})
	h.must(Remove{Node: "n1"})
	h.must(Settings{Cache: new(true)})
	waiting := node("n1", 1)
	waiting.OnDown = api.OnDownWait
	h.refuse(api.CodeServiceMismatch, Register{waiting})
	if result := h.must(Register{node("n1", 1)}); !result.Node.ResetsOnDown() {
		t.Errorf("the default is on_down %s", result.Node.Registration.OnDown)
	}
}

// TestCacheReturnsWithHigherEpochs: proxies take the lowest epoch of a node's slots for api.HeaderCacheEpoch.
func TestCacheReturnsWithHigherEpochs(t *testing.T) {
	h := newHistoryThatLends(t)
	h.must(Settings{Cache: new(true)})
	h.must(Register{node("n1", 1)})
	h.must(Register{node("n2", 2)})
	h.spread("n1", "n2")
	for range 3 {
		h.status("n2", api.NodeDown)
		h.status("n2", api.NodeUp)
		h.spread("n1", "n2")
	}
	h.must(Maintenance{Node: "n1", For: api.Duration(api.TTLMax)})
	h.status("n1", api.NodeDown)
	h.expectNode("n1", api.NodeDown, 0)
	h.status("n1", api.NodeUp)
	returned := h.state.Number
	h.spread("n1", "n2")
	for _, slot := range h.state.slots.all() {
		if slot.Primary == h.state.Node("n1").Index && uint64(slot.Epoch) <= returned {
			t.Fatalf("the node was back in ring %d, and has a slot with the epoch %d", returned, slot.Epoch)
		}
	}
}

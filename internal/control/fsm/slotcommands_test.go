package fsm

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestForceIsRefusedForServedSlots: forcing a slot whose primary is up would lose acknowledged writes.
func TestForceIsRefusedForServedSlots(t *testing.T) {
	h := threeNodes(t, 2)
	h.expect(0, "1 [n1 n2] want [n1 n2]")
	for _, node := range []api.NodeID{"n1", "n2", "n3"} {
		h.refuse(api.CodeSlotServed, ringstate.Force{Slot: 0, Node: node})
	}
	h.status("n1", api.NodeSuspect)
	h.refuse(api.CodeSlotServed, ringstate.Force{Slot: 0, Node: "n3"})
	h.status("n1", api.NodeDown)
	h.expect(0, "2 [n2] want [n1 n2]")
	h.refuse(api.CodeSlotServed, ringstate.Force{Slot: 0, Node: "n3"})
	h.status("n2", api.NodeDown)
	h.must(ringstate.Force{Slot: 0, Node: "n3"})
	h.expect(0, "3 [n3] want [n1 n2]")
}

func TestEvict(t *testing.T) {
	h := threeNodes(t, 2)
	if got := h.proposeOne("n1", api.SlotProposal{Slot: 0, Base: 1, Kind: "shrink", Primary: "n1", ISR: h.members("n1"), Silent: true}); got != "" {
		t.Fatal(got)
	}
	h.must(ringstate.Evict{Node: "n1"})
	h.expect(0, "2 [n1] want [n1 n2]")
	h.expect(3, "2 [n2] want [n1 n2]")
	stuck := h.state.Ring().StuckSlots(h.state.Nodes.Get("n1"))
	if len(stuck) != 1 || stuck[0].Slot != 0 || stuck[0].Reason != "it has the only copy" {
		t.Errorf("stuck: %+v", stuck)
	}
	if change := h.newest(); change.Kind != "evict" || change.Status != api.ChangePending || !h.state.Nodes.Get("n1").Draining {
		t.Errorf("history says %+v", change)
	}
}

func TestCancel(t *testing.T) {
	h := threeNodes(t, 2)
	h.must(ringstate.Drain{Node: "n1", On: true})
	drain := h.state.History().NewestChange()
	h.want(h.rows("n2 n3", "n2 n3", "n3 n2"))
	h.propose("n1", 0, "expand", "n1 n2 n3")
	h.propose("n2", 0, "transfer", "n2 n3")
	h.expect(0, "3 [n2 n3] want [n2 n3]")
	h.propose("n1", 3, "expand", "n1 n2 n3")
	h.must(ringstate.Cancel{Change: drain})
	h.expect(0, "3 [n2 n3] want [n2 n3]")
	h.expect(3, "2 [n1 n2 n3] want [n1 n2]")
	h.expect(6, "1 [n1 n2] want [n1 n2]")
	change, _ := h.state.History().Change(drain)
	if change.Status != api.ChangeCancelled || h.state.Nodes.Get("n1").Draining || !strings.Contains(change.Detail, "cancelled by test; 170 slots stay") {
		t.Errorf("the drain is %+v", change)
	}
	h.refuse(api.CodeConflict, ringstate.Cancel{Change: drain})
	h.refuse(api.CodeChangeUnknown, ringstate.Cancel{Change: 99})
	h.must(ringstate.Drain{Node: "n1", On: true})
	h.must(ringstate.Cancel{Change: h.state.History().NewestChange()})
	if len(h.state.History().Pending()) != 0 {
		t.Error("a cancelled change is pending")
	}
}

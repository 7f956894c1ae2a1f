package fsm

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func damagedAt(seq uint64) api.LogEnd {
	end := logAt(seq)
	end.Damaged = true
	return end
}

func TestDamagedReplicaLeavesOneSlot(t *testing.T) {
	h := marked(t)
	h.state.Level = clusterinfo.DiskFaultsLevel
	h.restart("n1", 50)
	other := h.state.Slots.At(2).Epoch
	h.proposeLog("n3", 0, "dispute", damagedAt(5)) // it may be joining
	h.expect(0, "3 [n2 n1] want [n1 n2]")
	h.proposeLog("n1", 0, "dispute", damagedAt(5))
	if h.expect(0, "4 [n2] want [n1 n2]"); h.state.Slots.At(2).Epoch != other {
		t.Error("another slot of the node has changed")
	}
}

// TestDamagedReplicaWasAloneInSync: n1 knows that it had five records.
func TestDamagedReplicaWasAloneInSync(t *testing.T) {
	f := func(damaged, sound api.LogEnd) *script {
		t.Helper()
		h := marked(t)
		h.state.Level = clusterinfo.DiskFaultsLevel
		h.end("n2")
		h.restart("n1", 50)
		h.proposeLog("n1", 0, "dispute", damaged)
		h.expectUndecided(0, api.StoreCompared, "n1", "n2")
		h.restart("n2", 50)
		h.proposeLog("n1", 0, "compare", damaged)
		h.proposeLog("n2", 0, "compare", sound)
		return h
	}
	f(damagedAt(5), logAt(5)).expect(0, "6 [n2] want [n1 n2]")
	f(api.LogEnd{Damaged: true}, logAt(1)).expect(0, "6 [n2] want [n1 n2]")
	f(api.LogEnd{Damaged: true}, api.LogEnd{}).expectUndecided(0, api.StoreDiverged, "n1", "n2")
	f(damagedAt(5), damagedAt(5)).expectUndecided(0, api.StoreDiverged, "n1", "n2")
	h := f(damagedAt(5), logAt(4))
	h.expectUndecided(0, api.StoreDiverged, "n1", "n2")

	h.must(ringstate.Force{Slot: 0, Node: "n1"})
	if refusal := h.proposeLog("n1", 0, "dispute", damagedAt(5)); refusal != "given_up" {
		t.Errorf("after the slot was forced: %q", refusal)
	}
	h.restart("n1", 50)
	if refusal := h.proposeLog("n1", 0, "dispute", damagedAt(5)); refusal != "" {
		t.Errorf("damage after the slot was forced: %q", refusal)
	}
}

package fsm

import (
	"errors"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestRefusals(t *testing.T) {
	h := newHistory(t)
	h.must(Register{node("n1", 1)})
	h.spread("n1")
	weight := func(w int) api.NodePatch { return api.NodePatch{Weight: &w} }
	other := node("n2", 2)
	other.Service = "another"
	bits := node("n2", 2)
	bits.SlotBits = 12
	h.refuse(api.CodeConflict, Bootstrap{Cluster: testCluster, Settings: testSettings()})
	h.refuse(api.CodeServiceMismatch, Register{other})
	h.refuse(api.CodeRingGeometry, Register{bits})
	elsewhere := node("n2", 2)
	elsewhere.Cluster = "ffffffffffffffffffffffffffffffff"
	h.refuse(api.CodeWrongCluster, Register{elsewhere})
	h.refuse(api.CodeAddressInUse, Register{node("n2", 1)})
	h.refuse(api.CodeInvalid, Register{node("no spaces", 2)})
	h.refuse(api.CodeNodeUnknown, Drain{Node: "n9", On: true})
	h.refuse(api.CodeLastNode, Drain{Node: "n1", On: true})
	h.refuse(api.CodeInvalid, Patch{Node: "n1", Patch: weight(0)})
	h.refuse(api.CodeInvalid, Patch{Node: "n1", Patch: weight(1_000_000_000)})
	h.refuse(api.CodeLastCopy, Remove{Node: "n1"})
	h.refuse(api.CodeSettingGuarded, Settings{Keys: []string{"query:tenant"}})
	h.refuse(api.CodeInvalid, Settings{Keys: []string{"nonsense"}})
	h.refuse(api.CodeConflict, Want{PlanBase: 1})
	h.refuse(api.CodeInvalid, Want{PlanBase: h.state.Number, Want: []byte{0}})
	h.refuse(api.CodeInvalid, Level{Level: 0})
	h.must(Remove{Node: "n1", Force: true})
	if change, _ := h.state.Change(h.state.NewestChange()); !change.Lossy || change.LeavesState != 256 {
		t.Fatalf("a forced removal is lossy, got %+v", change)
	}
	h.refuse(api.CodeNoNodes, Rebalance{})
}

func TestUnknownCommandIsAnError(t *testing.T) {
	_, _, err := Apply(New(), 1, []byte("\xf0{}"))
	if !errors.Is(err, ErrUnknownCommand) {
		t.Fatalf("got %v", err)
	}
}

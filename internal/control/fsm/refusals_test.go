package fsm

import (
	"errors"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestRefusals(t *testing.T) {
	h := newHistory(t)
	h.must(ringstate.Register{Registration: node("n1", 1)})
	h.spread("n1")
	weight := func(w int) api.NodePatch { return api.NodePatch{Weight: &w} }
	other := node("n2", 2)
	other.Service = "another"
	bits := node("n2", 2)
	bits.SlotBits = 12
	h.refuse(api.CodeConflict, Bootstrap{Cluster: testCluster, Settings: testSettings()})
	h.refuse(api.CodeServiceMismatch, ringstate.Register{Registration: other})
	h.refuse(api.CodeRingGeometry, ringstate.Register{Registration: bits})
	elsewhere := node("n2", 2)
	elsewhere.Cluster = "ffffffffffffffffffffffffffffffff"
	h.refuse(api.CodeWrongCluster, ringstate.Register{Registration: elsewhere})
	h.refuse(api.CodeAddressInUse, ringstate.Register{Registration: node("n2", 1)})
	h.refuse(api.CodeInvalid, ringstate.Register{Registration: node("no spaces", 2)})
	h.refuse(api.CodeNodeUnknown, ringstate.Drain{Node: "n9", On: true})
	h.refuse(api.CodeLastNode, ringstate.Drain{Node: "n1", On: true})
	h.refuse(api.CodeInvalid, ringstate.Patch{Node: "n1", Patch: weight(0)})
	h.refuse(api.CodeInvalid, ringstate.Patch{Node: "n1", Patch: weight(1_000_000_000)})
	h.refuse(api.CodeLastCopy, ringstate.Remove{Node: "n1"})
	h.refuse(api.CodeSettingGuarded, ringstate.Settings{Keys: []string{"query:tenant"}})
	h.refuse(api.CodeInvalid, ringstate.Settings{Keys: []string{"nonsense"}})
	h.refuse(api.CodeConflict, ringstate.Want{PlanBase: 1})
	h.refuse(api.CodeInvalid, ringstate.Want{PlanBase: h.state.Number, Want: []byte{0}})
	h.refuse(api.CodeInvalid, Level{Level: 0})
	h.must(ringstate.Remove{Node: "n1", Force: true})
	if change, _ := h.state.History().Change(h.state.History().NewestChange()); !change.Lossy || change.LeavesState != 256 {
		t.Fatalf("a forced removal is lossy, got %+v", change)
	}
	h.refuse(api.CodeNoNodes, ringstate.Rebalance{})
}

func TestUnknownCommandIsAnError(t *testing.T) {
	_, _, err := Apply(New(), 1, []byte("\xf0{}"))
	if !errors.Is(err, ErrUnknownCommand) {
		t.Fatalf("got %v", err)
	}
}

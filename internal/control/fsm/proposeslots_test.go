package fsm

import (
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestMoveOfASlot moves a slot as its primary does: the new replica joins the in-sync set, becomes primary, and the old one
// leaves.
func TestMoveOfASlot(t *testing.T) {
	h := threeNodes(t, 1)
	h.must(ringstate.Drain{Node: "n1", On: true})
	drain := h.state.History().NewestChange()
	h.want(h.rows("n2", "n2", "n3"))
	h.expect(0, "1 [n1] want [n2]")
	running, _ := h.state.History().Change(drain)
	if running.Status != api.ChangeRunning || running.Progress.Done != 0 || running.Progress.Total != 86 {
		t.Fatalf("the drain is %+v", running)
	}
	event := h.state.History().EventID(running)
	refused := func(want, by, kind, isr string) {
		t.Helper()
		if got := h.propose(by, 0, kind, isr); got != want {
			t.Errorf("%s by %s to %s: %q, want %q", kind, by, isr, got, want)
		}
	}
	refused("not_primary", "n2", "expand", "n1 n2")
	refused("malformed", "n1", "force", "n1")
	refused("malformed", "n1", "promote", "n1 n2")
	refused("malformed", "n1", "nonsense", "n1 n2")
	refused("not_in_sync", "n2", "transfer", "n2")
	refused("", "n1", "expand", "n1 n2")
	h.expect(0, "2 [n1 n2] want [n2]")
	refused("", "n2", "transfer", "n2")
	h.expect(0, "3 [n2] want [n2]")
	if again := h.proposeOne("n2", api.SlotProposal{Slot: 0, Base: 2, Kind: "transfer", Primary: "n2", ISR: h.members("n2")}); again != "" || h.state.Slots.At(0).Epoch != 3 {
		t.Errorf("a repeated proposal: %q, %s", again, h.describeSlot(0))
	}
	if late := h.proposeOne("n1", api.SlotProposal{Slot: 0, Base: 2, Kind: "abort", Primary: "n1", ISR: h.members("n1 n2")}); late != "stale_epoch" {
		t.Errorf("a late proposal: %q", late)
	}
	running, _ = h.state.History().Change(drain)
	if running.Progress.Done != 1 || h.state.History().EventID(running) != event {
		t.Errorf("progress is not an event: %+v", running)
	}
	for slot := ring.Slot(3); slot < 256; slot += 3 {
		h.propose("n1", slot, "expand", "n1 n2")
		h.propose("n2", slot, "transfer", "n2")
	}
	done, _ := h.state.History().Change(drain)
	if done.Status != api.ChangeDone || done.Progress.Done != 86 || done.Updated != h.state.Index || done.Last != h.state.Version() {
		t.Errorf("the drain is %+v", done)
	}
}

func TestInvalidProposeSlots(t *testing.T) {
	h := threeNodes(t, 2)
	session := h.state.Nodes.Get("n1").Session
	one := []api.SlotProposal{{Slot: 0}}
	h.refuse(api.CodeNodeUnknown, ringstate.ProposeSlots{Node: "n9", Session: session, Generation: 1, Proposals: one})
	h.refuse(api.CodeUnknownSession, ringstate.ProposeSlots{Node: "n1", Session: "1-1", Generation: 1, Proposals: one})
	h.refuse(api.CodeConflict, ringstate.ProposeSlots{Node: "n1", Session: session, Generation: 2, Proposals: one})
	h.refuse(api.CodeInvalid, ringstate.ProposeSlots{Node: "n1", Session: session, Generation: 1})
	h.refuse(api.CodeInvalid, ringstate.ProposeSlots{Node: "n1", Session: session, Generation: 1, Proposals: make([]api.SlotProposal, 65)})
	h.refuse(api.CodeRingGeometry, ringstate.ProposeSlots{Node: "n1", Session: session, Generation: 1, Proposals: []api.SlotProposal{{Slot: 256}}})
	none := twoNodes(t)
	none.refuse(api.CodeConflict, ringstate.ProposeSlots{Node: "n1", Session: none.state.Nodes.Get("n1").Session, Generation: 1, Proposals: one})
}

func TestEachProposalIsDecidedOnItsOwn(t *testing.T) {
	h := threeNodes(t, 1)
	version := h.state.Number
	result := h.must(ringstate.ProposeSlots{Node: "n1", Session: h.state.Nodes.Get("n1").Session, Generation: 1, Proposals: []api.SlotProposal{
		{Slot: 0, Base: 1, Kind: "expand", Primary: "n1", ISR: h.members("n1 n2")},
		{Slot: 1, Base: 1, Kind: "expand", Primary: "n1", ISR: h.members("n1 n2")},
		{Slot: 3, Base: 1, Kind: "abort", Primary: "n1", ISR: h.members("n1")},
	}})
	var refusals []string
	for _, verdict := range result.Verdicts {
		refusals = append(refusals, verdict.Refusal)
	}
	if !slices.Equal(refusals, []string{"", "not_primary", ""}) || h.state.Number != version+1 {
		t.Errorf("got %q at version %d after %d", refusals, h.state.Number, version)
	}
	if changed := h.state.Ring().SlotsSince(h.state.Index-1, false); len(changed) != 2 || changed[0].Slot != 0 || changed[1].Epoch != 2 || h.state.Slots.Index() != h.state.Index {
		t.Errorf("the changed slots are %+v", changed)
	}
}

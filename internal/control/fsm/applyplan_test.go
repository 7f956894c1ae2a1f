package fsm

import (
	"bytes"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestApplyPlanIsOneChangeAndOneVersion(t *testing.T) {
	h := twoNodes(t)
	h.must(ringstate.Register{Registration: node("n3", 3)})
	joined := h.state.History().NewestChange()
	weight := 3
	before := h.state
	h.must(h.evenPlan(ringstate.Edits{
		Add:   []api.Registration{node("n4", 4), node("n5", 5)},
		Patch: []ringstate.Patch{{Node: "n3", Patch: api.NodePatch{Weight: &weight}}}, Remove: []api.NodeID{"n1"}, Drain: []api.NodeID{"n2"}, Force: true,
	}))
	if h.state.Number != before.Number+1 || h.state.History().NewestChange() != joined+1 {
		t.Fatalf("made versions %d to %d, changes %d to %d", before.Number, h.state.Number, joined, h.state.History().NewestChange())
	}
	change, _ := h.state.History().Change(h.state.History().NewestChange())
	if got := change.API(); got.Kind != "plan" || got.Cause != "add n4, add n5, remove n1, drain n2, weight n3=3" || got.Status != api.ChangeDone ||
		!got.Lossy || got.LeavesState != 256 || got.Progress.Total != 256 || got.First != h.state.Version() || got.Last != h.state.Version() {
		t.Errorf("history says %+v", got)
	}
	if earlier, _ := h.state.History().Change(joined); earlier.Status != api.ChangeDone || len(h.state.History().PendingIDs()) != 0 {
		t.Errorf("the pending join is %+v", earlier)
	}
	versions, _ := h.state.History().Versions(0, 1)
	if versions[0].Cause != change.Words || versions[0].Change != change.ID {
		t.Errorf("the version says %+v", versions[0])
	}
	if h.state.Nodes.Get("n1") != nil || !h.state.Nodes.Get("n2").Draining || h.state.Nodes.Get("n3").Registration.Weight != 3 || h.state.Nodes.Get("n5") == nil {
		t.Error("not all edits were made")
	}
}

func TestInvalidApplyPlan(t *testing.T) {
	h := twoNodes(t)
	good := h.evenPlan(ringstate.Edits{})
	f := func(code api.Code, edit func(*ringstate.ApplyPlan)) {
		t.Helper()
		command := good
		edit(&command)
		h.refuse(code, command)
	}
	f(api.CodeConflict, func(a *ringstate.ApplyPlan) { a.PlanBase-- })
	f(api.CodeConflict, func(a *ringstate.ApplyPlan) { a.BaseChange-- })
	f(api.CodeConflict, func(a *ringstate.ApplyPlan) { a.Planned = []api.ChangeID{1} })
	f(api.CodeInvalid, func(a *ringstate.ApplyPlan) { a.Want = a.Want[2:] })
	f(api.CodeInvalid, func(a *ringstate.ApplyPlan) { a.Want = bytes.Repeat([]byte{0, 9}, 256) })
	f(api.CodeLastCopy, func(a *ringstate.ApplyPlan) { a.Edits.Remove = []api.NodeID{"n1"} })
	f(api.CodeNodeUnknown, func(a *ringstate.ApplyPlan) { a.Edits.Drain = []api.NodeID{"n9"} })
	f(api.CodeConflict, func(a *ringstate.ApplyPlan) { a.Edits.Add = []api.Registration{node("n1", 1)} })
	f(api.CodeAddressInUse, func(a *ringstate.ApplyPlan) { a.Edits.Add = []api.Registration{node("n9", 1)} })
	f(api.CodeInvalid, func(a *ringstate.ApplyPlan) { // Want still names the removed node
		a.Edits = ringstate.Edits{Remove: []api.NodeID{"n1"}, Force: true}
	})
	h.must(good)
}

// TestPreviewDoesNotChangeTheState: previews affect neither the state nor each other.
func TestPreviewDoesNotChangeTheState(t *testing.T) {
	h := twoNodes(t)
	was := encode(t, h.state)
	command := h.evenPlan(ringstate.Edits{Add: []api.Registration{node("n3", 3)}})
	first, result := h.state.Preview(command)
	second, _ := h.state.Preview(command)
	if result.Problem != nil || !bytes.Equal(encode(t, first), encode(t, second)) || !bytes.Equal(encode(t, h.state), was) {
		t.Fatalf("a preview changed the state: %v", result.Problem)
	}
	h.must(command)
	if h.state.Ring().Table().Digest() != first.Ring().Table().Digest() {
		t.Error("the result differs from the preview")
	}
	if !bytes.Equal(encode(t, first), encode(t, second)) {
		t.Error("the command changed an earlier preview")
	}
}

package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestApplyPlanIsOneChangeAndOneVersion(t *testing.T) {
	h := twoNodes(t)
	h.must(Register{node("n3", 3)})
	joined := h.state.changes.lastID
	weight := 3
	before := h.state
	h.must(h.evenPlan(Edits{
		Add:   []api.Registration{node("n4", 4), node("n5", 5)},
		Patch: []Patch{{Node: "n3", Patch: api.NodePatch{Weight: &weight}}}, Remove: []api.NodeID{"n1"}, Drain: []api.NodeID{"n2"}, Force: true,
	}))
	if h.state.Number != before.Number+1 || h.state.changes.lastID != joined+1 {
		t.Fatalf("made versions %d to %d, changes %d to %d", before.Number, h.state.Number, joined, h.state.changes.lastID)
	}
	change, _ := h.state.Change(h.state.changes.lastID)
	if got := change.API(); got.Kind != "plan" || got.Cause != "add n4, add n5, remove n1, drain n2, weight n3=3" || got.Status != api.ChangeDone ||
		!got.Lossy || got.LeavesState != 256 || got.Progress.Total != 256 || got.First != h.state.Version() || got.Last != h.state.Version() {
		t.Errorf("history says %+v", got)
	}
	if earlier, _ := h.state.Change(joined); earlier.Status != api.ChangeDone || len(h.state.changes.pending) != 0 {
		t.Errorf("the pending join is %+v", earlier)
	}
	versions, _ := h.state.Versions(0, 1)
	if versions[0].Cause != change.Words || versions[0].Change != change.ID {
		t.Errorf("the version says %+v", versions[0])
	}
	if h.state.Node("n1") != nil || !h.state.Node("n2").Draining || h.state.Node("n3").Registration.Weight != 3 || h.state.Node("n5") == nil {
		t.Error("not all edits were made")
	}
}

func TestInvalidApplyPlan(t *testing.T) {
	h := twoNodes(t)
	good := h.evenPlan(Edits{})
	f := func(code api.Code, edit func(*ApplyPlan)) {
		t.Helper()
		command := good
		edit(&command)
		h.refuse(code, command)
	}
	f(api.CodeConflict, func(a *ApplyPlan) { a.PlanBase-- })
	f(api.CodeConflict, func(a *ApplyPlan) { a.BaseChange-- })
	f(api.CodeConflict, func(a *ApplyPlan) { a.Planned = []api.ChangeID{1} })
	f(api.CodeInvalid, func(a *ApplyPlan) { a.Want = a.Want[2:] })
	f(api.CodeInvalid, func(a *ApplyPlan) { a.Want = bytes.Repeat([]byte{0, 9}, 256) })
	f(api.CodeLastCopy, func(a *ApplyPlan) { a.Edits.Remove = []api.NodeID{"n1"} })
	f(api.CodeNodeUnknown, func(a *ApplyPlan) { a.Edits.Drain = []api.NodeID{"n9"} })
	f(api.CodeConflict, func(a *ApplyPlan) { a.Edits.Add = []api.Registration{node("n1", 1)} })
	f(api.CodeAddressInUse, func(a *ApplyPlan) { a.Edits.Add = []api.Registration{node("n9", 1)} })
	f(api.CodeInvalid, func(a *ApplyPlan) { // Want still names the removed node
		a.Edits = Edits{Remove: []api.NodeID{"n1"}, Force: true}
	})
	h.must(good)
}

// TestPreviewDoesNotChangeTheState: previews affect neither the state nor each other.
func TestPreviewDoesNotChangeTheState(t *testing.T) {
	h := twoNodes(t)
	was := encode(t, h.state)
	command := h.evenPlan(Edits{Add: []api.Registration{node("n3", 3)}})
	first, result := h.state.Preview(command)
	second, _ := h.state.Preview(command)
	if result.Problem != nil || !bytes.Equal(encode(t, first), encode(t, second)) || !bytes.Equal(encode(t, h.state), was) {
		t.Fatalf("a preview changed the state: %v", result.Problem)
	}
	h.must(command)
	if h.state.Table().Digest() != first.Table().Digest() {
		t.Error("the result differs from the preview")
	}
	if !bytes.Equal(encode(t, first), encode(t, second)) {
		t.Error("the command changed an earlier preview")
	}
}

func TestLongCausesAreCut(t *testing.T) {
	var edits Edits
	for i := range 20 {
		edits.Drain = append(edits.Drain, api.NodeID(fmt.Sprintf("n%d", i)))
	}
	want := "drain n0, drain n1, drain n2, drain n3, drain n4, drain n5, drain n6, drain n7, and 12 more"
	if got := (ApplyPlan{Edits: edits}).words(); got != want {
		t.Errorf("got %q", got)
	}
}

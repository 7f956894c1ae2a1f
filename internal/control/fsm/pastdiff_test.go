package fsm

import (
	"reflect"
	"testing"

	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// TestFirstChangeKeepsItsDifference: the founding moves no slot, and no ring precedes it.
func TestFirstChangeKeepsItsDifference(t *testing.T) {
	founded := managed(t, 2).state
	before, _ := founded.At(0)
	want := ring.Diff(before.Table, founded.Ring().Table())
	f := func(name string, state *State) {
		t.Helper()
		past := state.Past()
		if _, problem := past.Change(1); problem != nil {
			t.Fatalf("%s: %v", name, problem)
		}
		diff, problem := past.DiffChange("c1")
		if problem != nil || !reflect.DeepEqual(diff, want) {
			t.Errorf("%s: got %+v, %v", name, diff, problem)
		}
	}
	h := threeNodes(t, 2)
	f("at first", h.state)
	f("after many versions", withoutVersions(h.state))
	fresh := managed(t, 2)
	fresh.restore(h.state)
	f("in a fresh cluster", fresh.state)
	h.restore(h.state)
	f("after a restore", h.state)
	h.signUp(2 * history.ChangesMax)
	f("in the ledger", h.state)

	upgraded := twoNodes(t)
	upgraded.state = withoutVersions(upgraded.state)
	f("below the level of the ledger", upgraded.state)
	upgraded.must(Level{Level: clusterinfo.HistoryLevel})
	f("when the ledger began later", upgraded.state)
}

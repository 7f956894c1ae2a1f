package fsm

import (
	"fmt"
	"runtime"
	"testing"
	"weak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestOldStatesAreCollected: a state must not keep earlier states in memory.
func TestOldStatesAreCollected(t *testing.T) {
	h := newHistory(t)
	early := weak.Make(h.state)
	for i := range 3 {
		h.must(ringstate.Register{Registration: node(fmt.Sprintf("n%d", i), 1000+i)})
	}
	runtime.GC()
	runtime.GC()
	if early.Value() != nil {
		t.Error("the state before the last three commands is still in memory")
	}
	runtime.KeepAlive(h.state)
}

// TestPendingChangesAreKept: from level 2 on, the history keeps pending changes, however many there are, until the planner
// has settled them.
func TestPendingChangesAreKept(t *testing.T) {
	for level, want := range map[int]int{1: history.ChangesMax, 2: history.ChangesMax + 50} {
		h := newHistory(t)
		h.must(Level{Level: level})
		for i := range history.ChangesMax + 50 {
			h.run(ringstate.Register{Registration: node(fmt.Sprintf("n%d", i), 1000+i)})
		}
		if pending := len(h.state.History().Pending()); pending != want {
			t.Errorf("level %d: %d changes are pending, want %d", level, pending, want)
		}
		var all []api.ChangeID
		for _, change := range h.state.History().Pending() {
			all = append(all, change.ID)
		}
		h.must(ringstate.Hold{Changes: all})
		h.must(ringstate.Rebalance{})
		if kept, _ := h.state.History().Changes(0, 2*history.ChangesMax); len(kept) != history.ChangesMax {
			t.Errorf("level %d: %d changes are kept", level, len(kept))
		}
	}
}

package fsm

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestClockJumps: the state's clock never runs backwards, even if that of a new leader is wrong.
func TestClockJumps(t *testing.T) {
	h := newHistory(t)
	h.must(ringstate.Register{Registration: node("n1", 1)})
	year := (365 * 24 * time.Hour).Milliseconds()
	for _, jump := range []int64{-year, +year, -2 * year, 0} {
		before := h.state
		h.clock += jump
		weight := int(2 + before.Index%7)
		h.must(ringstate.Patch{Node: "n1", Patch: api.NodePatch{Weight: &weight}})
		if h.state.Clock < before.Clock {
			t.Fatalf("a jump of %d ms took the clock from %d to %d", jump, before.Clock, h.state.Clock)
		}
		newest, _ := h.state.History().Change(h.state.History().NewestChange())
		if newest.Time < before.Clock {
			t.Fatalf("change %d is older than the change before it", newest.ID)
		}
	}
	if len(h.state.Nodes.List()) != 1 {
		t.Fatal("a node was removed")
	}
}

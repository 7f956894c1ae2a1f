package planner

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/balance"
)

// TestCopiedBytes: a slot counts with its own size, not with the mean of its node's slots.
func TestCopiedBytes(t *testing.T) {
	diff := api.RingDiff{Slots: []api.SlotDiff{{
		Slot: 1, Before: api.SlotOwner{Replicas: []api.NodeID{"n1", "n2"}}, After: api.SlotOwner{Replicas: []api.NodeID{"n3", "n1"}},
	}}}
	f := func(reporter api.NodeID, slots []balance.SlotLoad, want uint64, wantKnown bool) {
		t.Helper()
		loads := &balance.Loads{Slots: slots, Nodes: map[api.NodeID]balance.Reporter{reporter: {}}}
		if got, isKnown := CopiedBytes(diff, loads); got != want || isKnown != wantKnown {
			t.Errorf("%s has reported %v: %d, %t, want %d, %t", reporter, slots, got, isKnown, want, wantKnown)
		}
	}
	f("n1", []balance.SlotLoad{{}, {Bytes: 17_400}, {Bytes: 1024}}, 17_400, true)
	f("n1", []balance.SlotLoad{{Bytes: 1024}, {}}, 0, true)
	f("n1", []balance.SlotLoad{{}, {}}, 0, false)
	f("n2", []balance.SlotLoad{{Bytes: 1024}, {}}, 0, false)
}

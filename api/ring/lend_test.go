package ring

import (
	"slices"
	"testing"
)

// TestLendNeverChanges: members of different versions must choose the same nodes. Without the limits, these are the nodes of
// TestOrderNeverChanges.
func TestLendNeverChanges(t *testing.T) {
	var slots []Slot
	for slot := range Slot(24) {
		slots = append(slots, slot)
	}
	f := func(standIns []Contender, held map[NodeIndex]int, want ...NodeIndex) {
		t.Helper()
		if got := Lend(slots[:len(want)], standIns, held); !slices.Equal(got, want) {
			t.Errorf("with %v: got %v", held, got)
		}
	}
	standIns := contendersWith(1, 1, 2, 3)
	f(standIns, map[NodeIndex]int{0: 100, 1: 100, 2: 200, 3: 300}, 3, 3, 2, 3, 3, 0, 3, 3, 0, 2, 3, 3, 3, 2, 0, 2, 3, 0, 3, 2, 0, 2, 2, 1)
	f(standIns, map[NodeIndex]int{0: 10, 1: 10, 2: 20, 3: 42}, 3, 3, 2, 3, 3, 0, 3, 3, 0, 2, 3, 2, 0, 2, 0, 2, 2, 0, 0, 2, 2, 2, 2, 1) // 3 may serve 49
	f(standIns[:1], nil, 0, 0)
	f(nil, nil, NoNode, NoNode)
}

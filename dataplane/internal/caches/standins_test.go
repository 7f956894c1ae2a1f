package caches

import (
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// TestNextCacheIsTheStandIn: with 32 slots on each node, the members pass over nodes that come first in too many orders.
func TestNextCacheIsTheStandIn(t *testing.T) {
	const nodes, each = 128, 32
	view := viewOf(t, 1, slices.Repeat([]int{1}, nodes)...)
	tier, passedOver := new(Chooser).Tier(view), 0
	for failed := range ring.NodeIndex(nodes) {
		var slots []api.Slot
		for i := range api.Slot(each) {
			slots = append(slots, i*nodes+api.Slot(failed))
		}
		var others []ring.Contender
		held := make(map[ring.NodeIndex]int)
		for index := range ring.NodeIndex(nodes) {
			if index != failed {
				others, held[index] = append(others, ring.NewContender(index, view.Table.Nodes[index].ID, 1)), each
			}
		}
		for i, standIn := range ring.Lend(slots, others, held) {
			if standIn == ring.FirstInOrder(slots[i], others) {
				continue
			}
			passedOver++
			if got := tier.Choose(slots[i], 1, []api.NodeID{view.Table.Nodes[failed].ID}, clockStart); got != tier.at(standIn) {
				t.Errorf("slot %d goes to %s, and the members lend it to %s", slots[i], got.ID, tier.at(standIn).ID)
			}
		}
	}
	if passedOver == 0 {
		t.Error("no node was passed over")
	}
}

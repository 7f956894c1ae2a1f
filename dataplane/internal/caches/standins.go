package caches

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// standIn returns the node that would get a slot if its primary failed now. It returns nil if the primary does not serve, or is alone.
func (t *Tier) standIn(slot api.Slot) *Node {
	primary := t.Primary(slot)
	if primary == nil || primary.standIns == nil {
		return nil
	}
	return t.at(primary.standIns()[slot])
}

// lend chooses the stand-ins for the slots of a node, as the members do.
func (t *Tier) lend(failed *Node) map[api.Slot]ring.NodeIndex {
	var slots []api.Slot
	for slot := range t.View.Table.Epochs {
		if t.Primary(api.Slot(slot)) == failed {
			slots = append(slots, api.Slot(slot))
		}
	}
	var others []ring.Contender
	held := make(map[ring.NodeIndex]int)
	for _, node := range t.serving {
		if node != failed {
			others = append(others, node.contender)
			held[node.contender.Index] = node.Slots
		}
	}
	standIns := make(map[api.Slot]ring.NodeIndex, len(slots))
	for i, standIn := range ring.Lend(slots, others, held) {
		standIns[slots[i]] = standIn
	}
	return standIns
}

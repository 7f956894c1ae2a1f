package ringstate

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Index returns the log index of the last change to what the slots feed contains: slot configurations, wanted
// replicas, nodes and settings.
func (s *Slots) Index() uint64 { return max(s.slotsIndex, s.tableIndex) }

// SlotsSince returns the slots whose configuration or wanted replicas changed after a log index, in ascending order. With
// all set it returns every slot, and with state none also if any of them changed.
func (v View) SlotsSince(after uint64, all bool) []api.SlotConfig {
	list := []api.SlotConfig{}
	for number, slot := range v.Slots.each() {
		if all || slot.Updated > after || v.Slots.tableIndex > after {
			list = append(list, v.SlotConfig(number))
		}
	}
	return list
}

// SlotConfig returns a slot's configuration for the API.
func (v View) SlotConfig(number ring.Slot) api.SlotConfig {
	slot := v.Slots.At(number)
	config := api.SlotConfig{
		Slot: number, Epoch: slot.Epoch, Kind: slot.Kind.String(), Proposer: slot.Proposer, Recovering: slot.Recovering(),
	}
	for _, index := range wantedIn(v.Slots.want.Row(number)) {
		config.Want = append(config.Want, v.Slots.want.Names[index])
	}
	if primary := v.Nodes.At(slot.Primary); primary != nil && !slot.Recovering() {
		config.Primary = primary.Registration.ID
		for _, replica := range slot.ISR {
			config.ISR = append(config.ISR, api.Replica{Node: v.Nodes.byIndex[replica.Node].Registration.ID, Store: replica.Store})
		}
	}
	return config
}

// SlotNodes returns the nodes as the slots feed contains them, ordered by ID.
func (n *Nodes) SlotNodes() []api.SlotNode {
	list := make([]api.SlotNode, len(n.byID))
	for i, index := range n.byID {
		list[i] = n.byIndex[index].slotNode()
	}
	return list
}

func (n *Node) slotNode() api.SlotNode {
	if n == nil {
		return api.SlotNode{}
	}
	return api.SlotNode{
		ID: n.Registration.ID, Address: n.Registration.Address, Store: n.Registration.StoreID, Status: n.Status, Left: n.Left,
		Unsteady: n.Unsteady || n.CutOff != "", CutOff: n.CutOff != "",
	}
}

// InSync returns how many slots each node is in sync in, as primary or follower.
func (s *Slots) InSync() map[ring.NodeIndex]int {
	count := make(map[ring.NodeIndex]int)
	for _, slot := range s.each() {
		for _, replica := range slot.ISR {
			count[replica.Node]++
		}
	}
	return count
}

// PlanBase identifies what plans depend on. With state none it is the ring version. In a managed cluster, where slots move
// all the time, it is the log index of the last change to nodes or wanted replicas.
func (v View) PlanBase() uint64 {
	if v.info.HandsOver() {
		return v.Slots.planIndex
	}
	return v.info.Number
}

// WantTable returns the ring as it will be when all slots have their wanted replicas. Slots without any keep their
// present ones.
func (v View) WantTable() *ring.Table {
	table := v.Table()
	for i := range v.Slots.Count() {
		if row := v.Slots.want.Row(ring.Slot(i)); row[0] != ring.NoNode {
			copy(table.ReplicasOf(ring.Slot(i)), row)
		}
	}
	return table
}

// Held returns how many slots each node is the primary of.
func (s *Slots) Held() map[ring.NodeIndex]int {
	held := make(map[ring.NodeIndex]int)
	for _, slot := range s.all() {
		if slot.Primary != ring.NoNode {
			held[slot.Primary]++
		}
	}
	return held
}

package fsm

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// SlotsIndex returns the log index of the last change to what the slots feed contains: slot configurations, wanted
// replicas, nodes and settings.
func (s *State) SlotsIndex() uint64 { return max(s.slotsIndex, s.tableIndex) }

// SlotsSince returns the slots whose configuration or wanted replicas changed after a log index, in ascending order. With
// all set it returns every slot, and with state none also if any of them changed.
func (s *State) SlotsSince(after uint64, all bool) []api.SlotConfig {
	list := []api.SlotConfig{}
	for number, slot := range s.slots.each() {
		if all || slot.Updated > after || s.tableIndex > after {
			list = append(list, s.SlotConfig(number))
		}
	}
	return list
}

// SlotConfig returns a slot's configuration for the API.
func (s *State) SlotConfig(number ring.Slot) api.SlotConfig {
	slot := s.slots.at(number)
	config := api.SlotConfig{
		Slot: number, Epoch: slot.Epoch, Kind: slot.Kind.String(), Proposer: slot.Proposer, Recovering: slot.Recovering(),
	}
	for _, index := range wantedIn(s.want.row(number)) {
		config.Want = append(config.Want, s.want.names[index])
	}
	if primary := s.NodeAt(slot.Primary); primary != nil && !slot.Recovering() {
		config.Primary = primary.Registration.ID
		for _, replica := range slot.ISR {
			config.ISR = append(config.ISR, api.Replica{Node: s.nodes.byIndex[replica.Node].Registration.ID, Store: replica.Store})
		}
	}
	return config
}

// SlotNodes returns the nodes as the slots feed contains them, ordered by ID.
func (s *State) SlotNodes() []api.SlotNode {
	list := make([]api.SlotNode, len(s.nodes.byID))
	for i, index := range s.nodes.byID {
		list[i] = s.nodes.byIndex[index].slotNode()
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

// SlotsInSync returns how many slots each node is in sync in, as primary or follower.
func (s *State) SlotsInSync() map[ring.NodeIndex]int {
	count := make(map[ring.NodeIndex]int)
	for _, slot := range s.slots.each() {
		for _, replica := range slot.ISR {
			count[replica.Node]++
		}
	}
	return count
}

// PlanBase identifies what plans depend on. With state none it is the ring version. In a managed cluster, where slots move
// all the time, it is the log index of the last change to nodes or wanted replicas.
func (s *State) PlanBase() uint64 {
	if s.HandsOver() {
		return s.planIndex
	}
	return s.Number
}

// WantTable returns the ring as it will be when all slots have their wanted replicas. Slots without any keep their
// present ones.
func (s *State) WantTable() *ring.Table {
	table := s.Table()
	for i := range s.slots.count() {
		if row := s.want.row(ring.Slot(i)); row[0] != ring.NoNode {
			copy(table.ReplicasOf(ring.Slot(i)), row)
		}
	}
	return table
}

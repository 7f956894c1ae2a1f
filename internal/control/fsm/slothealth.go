package fsm

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// SlotHealth returns the same as SlotConfig(number).HealthOf(replicas, …), without building the configuration: members count
// all slots whenever they are asked for the state of the cluster.
func (s *State) SlotHealth(number ring.Slot, replicas int) api.SlotHealth {
	slot := s.slots.at(number)
	copies := s.CopiesUp(number)
	switch {
	case slot.Recovering():
		return api.SlotRecovering
	case slot.Primary == ring.NoNode:
		return api.SlotUnassigned
	case copies == 0:
		return api.SlotStranded
	case copies < replicas:
		return api.SlotDegraded
	case slot.isAsWanted(s.want.row(number)):
		return api.SlotSettled
	default:
		return api.SlotMoving
	}
}

// CopiesNeeded returns the number of copies below which a slot is degraded. It is the number of replicas, or the earlier one as
// long as nodes copy slots because it was raised: until then, no slot has lost a copy.
func (s *State) CopiesNeeded() int {
	needed := s.Settings.Replicas
	for _, change := range s.changes.list {
		if change.Status == api.ChangeRunning && change.ReplicasBefore > 0 {
			needed = min(needed, change.ReplicasBefore)
		}
	}
	return needed
}

// CopiesUp returns how many in-sync replicas of a slot are up. It returns 0 if the slot is not served.
func (s *State) CopiesUp(number ring.Slot) (count int) {
	slot := s.slots.at(number)
	if slot.Recovering() {
		return 0
	}
	served := false
	for _, replica := range slot.ISR {
		up := s.nodes.serves(replica)
		count += countIf(up)
		served = served || up && replica.Node == slot.Primary
	}
	if !served {
		return 0
	}
	return count
}

// Wanted returns the nodes that should hold a slot, primary first.
func (s *State) Wanted(number ring.Slot) []ring.NodeIndex { return wantedIn(s.want.row(number)) }

package ringstate

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// SlotHealth returns the same as SlotConfig(number).HealthOf(replicas, …), without building the configuration: members count
// all slots whenever they are asked for the state of the cluster.
func (v View) SlotHealth(number ring.Slot, replicas int) api.SlotHealth {
	slot := v.Slots.At(number)
	copies := v.CopiesUp(number)
	switch {
	case slot.Recovering():
		return api.SlotRecovering
	case slot.Primary == ring.NoNode:
		return api.SlotUnassigned
	case copies == 0:
		return api.SlotStranded
	case copies < replicas:
		return api.SlotDegraded
	case slot.isAsWanted(v.Slots.want.Row(number)):
		return api.SlotSettled
	default:
		return api.SlotMoving
	}
}

// CopiesNeeded returns the number of copies below which a slot is degraded. It is the number of replicas, or the earlier one as
// long as nodes copy slots because it was raised: until then, no slot has lost a copy.
func (v View) CopiesNeeded() int {
	needed := v.info.Settings.Replicas
	for _, change := range v.history.List() {
		if change.Status == api.ChangeRunning && change.ReplicasBefore > 0 {
			needed = min(needed, change.ReplicasBefore)
		}
	}
	return needed
}

// CopiesUp returns how many in-sync replicas of a slot are up. It returns 0 if the slot is not served.
func (v View) CopiesUp(number ring.Slot) (count int) {
	slot := v.Slots.At(number)
	if slot.Recovering() {
		return 0
	}
	served := false
	for _, replica := range slot.ISR {
		up := v.Nodes.serves(replica)
		count += countIf(up)
		served = served || up && replica.Node == slot.Primary
	}
	if !served {
		return 0
	}
	return count
}

// Wanted returns the nodes that should hold a slot, primary first.
func (s *Slots) Wanted(number ring.Slot) []ring.NodeIndex { return wantedIn(s.want.Row(number)) }

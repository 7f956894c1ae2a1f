package planner

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Detour is a plan for slots of one change that could not finish their move, because they wait for nodes that are down.
type Detour struct {
	Command ringstate.Want
	Slots   int          // that get another wanted replica
	Around  []api.NodeID // nodes whose places were taken
}

// Unblock returns other wanted replicas for slots whose move waits for a node that has been down for a time. A copy leaves its
// node only when all wanted replicas are in sync, so such a slot would stay where it is until the node is back or out. The
// place of that node goes to one that is up, if possible to one that has a copy. Slots that only lack a copy keep their places,
// so that a node that is back soon copies nothing, except for those that a drain has moved: otherwise the drain would not end.
// found is false if there are no such slots, or no other node could hold them.
//
// A command is for the slots of one change: call Unblock again after it is applied.
func Unblock(state *fsm.State, after time.Duration, now time.Time) (found bool, detour Detour) {
	gone := make(map[ring.NodeIndex]*ringstate.Node)
	for _, node := range state.Nodes.List() {
		if node.Status == api.NodeDown && now.Sub(time.UnixMilli(node.Since)) >= after {
			gone[node.Index] = node
		}
	}
	if !state.HandsOver() || len(gone) == 0 {
		return false, detour
	}
	table := state.Ring().WantTable()
	r := redistribution{available: candidates(state, false), load: countPlaces(table.Owners)}
	around := make(map[ring.NodeIndex]bool)
	for number := range state.Slots.Count() {
		slot := ring.Slot(number)
		by := runningChange(state, state.Slots.At(slot).WantedBy)
		if detour.Slots > 0 && by != detour.change() {
			continue
		}
		if taken := r.unblock(state, slot, isDrain(state, by), table.ReplicasOf(slot), gone, now); len(taken) > 0 {
			if detour.Slots++; by != 0 {
				detour.Command.Changes = []api.ChangeID{by}
			}
			for _, index := range taken {
				around[index] = true
			}
		}
	}
	if detour.Slots == 0 {
		return false, detour
	}
	for _, node := range state.Nodes.List() {
		if around[node.Index] {
			detour.Around = append(detour.Around, node.Registration.ID)
		}
	}
	detour.Command.PlanBase, detour.Command.Want = state.Ring().PlanBase(), wanttable.Pack(table.Owners)
	return true, detour
}

// change returns the change whose slots the detour moves, 0 if it has ended.
func (d *Detour) change() api.ChangeID {
	if len(d.Command.Changes) == 0 {
		return 0
	}
	return d.Command.Changes[0]
}

// runningChange returns the change if it is running, otherwise 0.
func runningChange(state *fsm.State, id api.ChangeID) api.ChangeID {
	if change, problem := state.History().Change(id); problem != nil || change.Status != api.ChangeRunning {
		return 0
	}
	return id
}

// isDrain reports whether a running change drains a node.
func isDrain(state *fsm.State, running api.ChangeID) bool {
	change, problem := state.History().Change(running)
	return problem == nil && (change.Kind == "drain" || change.Kind == "evict")
}

// unblock gives places of a slot's row to other nodes, as long as a copy cannot leave its node because of one that is gone. With
// complete it does so until no place is left on nodes that are gone. It returns the nodes that lost their place.
func (r *redistribution) unblock(state *fsm.State, slot ring.Slot, complete bool, row []ring.NodeIndex, gone map[ring.NodeIndex]*ringstate.Node, now time.Time) (taken []ring.NodeIndex) {
	holders := holdersUp(state, slot)
	if len(holders) == 0 {
		return nil
	}
	for place, index := range row {
		leaving, draining := leavingCopies(state, holders, row)
		if !leaving && !complete {
			break
		}
		if node := gone[index]; node == nil || !draining && keepsPlaces(node, now) {
			continue
		}
		if next := r.pickNode(row, place, holders); next != ring.NoNode {
			row[place] = next
			taken = append(taken, index)
		}
	}
	return taken
}

// leavingCopies reports whether a node has a copy that is not wanted any more, and whether one of these nodes is draining.
func leavingCopies(state *fsm.State, holders, wanted []ring.NodeIndex) (leaving, draining bool) {
	for _, holder := range holders {
		if !slices.Contains(wanted, holder) {
			leaving, draining = true, draining || state.Nodes.At(holder).Draining
		}
	}
	return leaving, draining
}

// keepsPlaces reports whether other nodes get the places of a node that is down only if a node is drained: it is expected back,
// or the eviction governor defers it.
func keepsPlaces(node *ringstate.Node, now time.Time) bool { return node.Held || node.Maintained(now) }

// holdersUp returns the nodes that are up and have a copy of the slot in sync.
func holdersUp(state *fsm.State, slot ring.Slot) (holders []ring.NodeIndex) {
	if state.Ring().CopiesUp(slot) == 0 {
		return nil // no node serves it
	}
	for _, replica := range state.Slots.At(slot).ISR {
		node := state.Nodes.At(replica.Node)
		if node != nil && node.Status != api.NodeDown && node.Registration.StoreID == replica.Store {
			holders = append(holders, replica.Node)
		}
	}
	return holders
}

func countPlaces(rows []ring.NodeIndex) map[ring.NodeIndex]int {
	load := make(map[ring.NodeIndex]int)
	for _, index := range rows {
		load[index]++
	}
	return load
}

package planner

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// OrderFollowers returns a command that only changes the order of wanted followers, so that nothing is copied. found is false unless a node
// serves too many slots of failed nodes, or would after the next failure, and another order helps.
func OrderFollowers(state *fsm.State) (command ringstate.Want, found bool) {
	replicas := state.Settings.Replicas
	if !state.HandsOver() || state.Ring().InRecovery() {
		return command, false
	}
	rows := slices.Repeat([]ring.NodeIndex{ring.NoNode}, state.Slots.Count()*replicas)
	for slot := range state.Slots.Count() {
		copy(rows[slot*replicas:], state.Slots.Wanted(ring.Slot(slot)))
	}
	isFree := func(slot ring.Slot) bool { return isAtRest(state, slot) }
	inUse := cmp.Or(int(state.Settings.Groups), state.Slots.Count()) // the slots after those of groups are empty
	if !ring.OrderFollowers(rows[:inUse*replicas], replicas, servingNodes(state), isFree) {
		return command, false
	}
	return ringstate.Want{PlanBase: state.Ring().PlanBase(), Want: wanttable.Pack(rows)}, true
}

// getsSlots reports whether primaries hand their slots to a node that comes before them among the wanted replicas.
func getsSlots(node *ringstate.Node) bool {
	return node != nil && node.Status != api.NodeDown && !node.Unsteady && node.CutOff == ""
}

// servingNodes returns the nodes that get slots. If slots are placed by their load, a node's number of them stands for its weight: it has
// few because they are busy.
func servingNodes(state *fsm.State) (serving []ring.Candidate) {
	kept, own := state.Placement.KeptNodes(), make(map[ring.NodeIndex]int)
	for slot := range state.Slots.Count() {
		if wanted := state.Slots.Wanted(ring.Slot(slot)); len(wanted) > 0 {
			own[wanted[0]]++
		}
	}
	for _, node := range state.Nodes.List() {
		candidate := ring.Candidate{Index: node.Index, ID: node.ID(), Weight: node.Registration.Weight}
		if kept[node.ID()] {
			candidate.Weight = 0
		} else if state.Settings.Balance == api.BalanceLoad {
			candidate.Weight = max(1, own[node.Index])
		}
		if getsSlots(node) {
			serving = append(serving, candidate)
		}
	}
	return serving
}

// isAtRest reports whether no change moves a slot, and it has the primary and the followers that are wanted among the nodes that get slots.
func isAtRest(state *fsm.State, number ring.Slot) bool {
	slot, holders := state.Slots.At(number), holdersUp(state, number)
	wanted := slices.DeleteFunc(slices.Clone(state.Slots.Wanted(number)), func(index ring.NodeIndex) bool { return !getsSlots(state.Nodes.At(index)) })
	lacksCopy := slices.ContainsFunc(wanted, func(index ring.NodeIndex) bool { return !slices.Contains(holders, index) })
	return len(wanted) > 0 && wanted[0] == slot.Primary && !lacksCopy && runningChange(state, slot.WantedBy) == 0
}

// keepFollowerOrder takes back the changes of a plan that would only put followers into another order.
func keepFollowerOrder(now *ring.Table, want []ring.NodeIndex) {
	for slot := range now.Epochs {
		was, row := now.ReplicasOf(ring.Slot(slot)), want[slot*now.Replicas:(slot+1)*now.Replicas]
		if row[0] == was[0] && slices.Equal(slices.Sorted(slices.Values(row)), slices.Sorted(slices.Values(was))) {
			copy(row, was)
		}
	}
}

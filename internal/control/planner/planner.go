package planner

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Policy holds the planner's settings.
type Policy struct {
	// Delay is the time between the last join and the next plan, so that nodes that start together cause only one plan.
	Delay time.Duration
	// EvictShare is the share of the nodes, at least one node, whose slots may go to other nodes within EvictWindow because
	// the nodes failed. Further ones are held until an operator decides.
	EvictShare  float64
	EvictWindow time.Duration
}

const maxInt = int(^uint(0) >> 1)

// Plan returns the wanted replicas of every slot, and the number of slots for which they change.
func Plan(state *fsm.State, changes []api.ChangeID) (want []ring.NodeIndex, moved int) {
	want, _, moved = plan(state, changes, nil)
	return want, moved
}

// Command is Plan, as the command that applies it.
func Command(state *fsm.State, changes []api.ChangeID) (command ringstate.Want, moved int) {
	return CommandWithLoads(state, changes, nil)
}

// CommandWithLoads is Command for a plan that spares filling disks. loads may be nil.
func CommandWithLoads(state *fsm.State, changes []api.ChangeID, loads *balance.Loads) (command ringstate.Want, moved int) {
	want, homes, moved := plan(state, changes, loads)
	command = ringstate.Want{PlanBase: state.Ring().PlanBase(), Want: wanttable.Pack(want), Changes: changes, Homes: homes}
	if due := state.Ring().ReplicasDue(); due != state.Settings.Replicas {
		command.Replicas = due
	}
	return command, moved
}

func plan(state *fsm.State, changes []api.ChangeID, loads *balance.Loads) (want []ring.NodeIndex, homes *ringstate.Homes, moved int) {
	before := state
	if due := state.Ring().ReplicasDue(); due != state.Settings.Replicas {
		state, _, _ = state.WithEdits(ringstate.Edits{Replicas: due, IsAuto: true})
	}
	table, ends := current(state), endsExceptions(state, false, changes)
	even := evenTable(state)
	switch {
	case state != before:
		even.Owners = resize(before, state, changes)
	case needsSpreading(state, changes):
		even.Owners = spread(state, even, changes, liberties{takesFromWaiting: mayMoveWaiting(state, changes), copiesMore: ends})
	}
	l := newLayout(state, even.Owners, changes)
	l.keepExceptions(func(ring.Slot) bool { return !ends })
	l.applyPins(changes)
	l.avoidSuspects()
	l.spareDisks(state, loads, nil)
	if !state.HandsOver() && !mayMoveWaiting(state, changes) {
		l.keepWaitingSlots(table)
	}
	want, homes = l.want, l.homes()
	keepCopies(state, want, nil)
	for slot := range table.Epochs {
		row := want[slot*table.Replicas : (slot+1)*table.Replicas]
		if !slices.Equal(row, table.ReplicasOf(ring.Slot(slot))) {
			moved++
		}
	}
	return want, homes, moved
}

// current returns the ring that a plan starts from: the one without lent slots, or in managed clusters the wanted one.
func current(state *fsm.State) *ring.Table {
	if state.HandsOver() {
		return state.Ring().WantTable()
	}
	return state.Ring().UnlentTable()
}

// settled returns the ring as it is once all moves have ended. Unlike in current, lent slots are with their stand-ins.
func settled(state *fsm.State) *ring.Table {
	if state.HandsOver() {
		return state.Ring().WantTable()
	}
	return state.Ring().Table()
}

// liberties are what a plan may do only at an operator's request.
type liberties struct {
	takesFromWaiting bool // slots may leave nodes with on_down "wait"
	copiesMore       bool // followers may move only so that a failure overloads no node
}

// spread returns the wanted replicas of all slots. Slots that the plan may not move keep theirs.
func spread(state *fsm.State, table *ring.Table, changes []api.ChangeID, may liberties) []ring.NodeIndex {
	if state.HandsOver() {
		return assignManaged(state, table.Owners, table.Replicas, changes, may.copiesMore)
	}
	nodes, want := candidates(state, may.takesFromWaiting), slices.Clone(table.Owners)
	if len(nodes) == 0 && state.Lends() {
		return withoutLeaving(state, want)
	}
	nodes, free := withoutSuspects(state, table, nodes, movableSlots(state, table, changes))
	current := make([]ring.NodeIndex, len(free))
	for i, slot := range free {
		current[i] = table.Primary(slot)
	}
	for i, index := range ring.Assign(current, 1, nodes).Want {
		want[free[i]] = index
	}
	preferStandIns(state, table.Owners, want)
	return want
}

// withoutLeaving is the plan for a cluster in which no node can take slots: they stay, except on nodes that a plan removes.
func withoutLeaving(state *fsm.State, want []ring.NodeIndex) []ring.NodeIndex {
	for slot, index := range want {
		if node := state.Nodes.At(index); node != nil && node.Out {
			want[slot] = ring.NoNode
		}
	}
	return want
}

// candidates returns the nodes that may have slots. Draining nodes are not among them unless they lend theirs, nor those that are set
// aside, nor new ones that are cut off. With takeFromWaiting, slots may also leave nodes with on_down "wait".
func candidates(state *fsm.State, takeFromWaiting bool) []ring.Candidate {
	var list []ring.Candidate
	aside, lends := setAside(state), lenders(state)
	for _, node := range state.Nodes.List() {
		mayHaveSlots := node.Schedulable() || lends[node.Index]
		if !mayHaveSlots || aside[node.Index] || awaitsRepair(state, node) {
			continue
		}
		list = append(list, ring.Candidate{
			Index: node.Index, ID: node.Registration.ID,
			Weight: node.Registration.Weight, Zone: node.Registration.Zone,
			Pinned: !state.HandsOver() && !node.ResetsOnDown() && !takeFromWaiting,
		})
	}
	return list
}

// awaitsRepair reports whether a node is cut off, and its first plan has not been made yet.
func awaitsRepair(state *fsm.State, node *ringstate.Node) bool {
	return node.CutOff != "" && !slices.Contains(current(state).Owners, node.Index) && state.History().IsJoining(node.ID())
}

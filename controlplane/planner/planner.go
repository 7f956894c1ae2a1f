// Package planner computes which replicas each slot should have.
//
// The package is pure and runs only on the leader, which then commits the result through Raft. It decides when a plan is
// due, which nodes may hold slots, and which changes may move which slots. Package api/ring distributes the slots evenly,
// and package fsm applies the plan. A second pass makes the exceptions: for pins, moves by hand, and what package balance decides.
//
// A Proposal is a plan requested by an operator: a command, and its effect on a copy of the state.
//
// Invariants: with on_down "wait", slots leave a node that is down only if an operator requested it. A slot in recovery is
// never changed. In managed clusters a plan starts from the wanted replicas, not from the present ones, which may still be
// moving; and a node that is down remains a wanted replica until it is out.
package planner

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/internal/balance"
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

// Agenda is what the planner has to do now.
type Agenda struct {
	// Plan has the pending changes to plan now. It is empty if none is due.
	Plan []api.ChangeID
	// Hold has the failures of nodes that exceed what the eviction governor allows.
	Hold []api.ChangeID
	// Wait is the time until the next change is due. It is zero if none is waiting.
	Wait time.Duration
}

// FirstSeen returns when a leader first saw each pending change. seen is the previous result, nil after an election.
func FirstSeen(state *fsm.State, seen map[api.ChangeID]time.Time, now time.Time) map[api.ChangeID]time.Time {
	next := make(map[api.ChangeID]time.Time)
	for _, change := range state.Pending() {
		next[change.ID] = now
		if earlier, known := seen[change.ID]; known {
			next[change.ID] = earlier
		}
	}
	return next
}

// NextActions returns what to do about the pending changes. Requests of operators and failures of nodes are due at once.
// Joins are due when this leader has seen no further one for Delay; that of a node that is down or cut off waits until the node is back,
// because it would get no slots. A node in maintenance counts as failed only after the maintenance.
func NextActions(state *fsm.State, policy Policy, seen map[api.ChangeID]time.Time, now time.Time) Agenda {
	var agenda Agenda
	var joins []api.ChangeID
	var lastJoin time.Time
	pending := state.Pending()
	allowed := 0
	if slices.ContainsFunc(pending, IsFailure) {
		allowed = evictionBudget(state, policy, now)
	}
	for _, change := range pending {
		if left := maintenanceLeft(state, change, now); left > 0 {
			agenda.postpone(left)
			continue
		}
		switch {
		case IsFailure(change) && allowed <= 0:
			agenda.Hold = append(agenda.Hold, change.ID)
		case IsFailure(change):
			allowed--
			agenda.Plan = append(agenda.Plan, change.ID)
		case isJoin(change.Kind) && isAway(state.Node(change.Node)):
		case isJoin(change.Kind):
			joins = append(joins, change.ID)
			if seen[change.ID].After(lastJoin) {
				lastJoin = seen[change.ID]
			}
		default:
			agenda.Plan = append(agenda.Plan, change.ID)
		}
	}
	if len(joins) == 0 {
		return agenda
	}
	if wait := lastJoin.Add(policy.Delay).Sub(now); wait > 0 {
		agenda.postpone(wait)
		return agenda
	}
	agenda.Plan = append(agenda.Plan, joins...)
	slices.Sort(agenda.Plan)
	return agenda
}

func (a *Agenda) postpone(wait time.Duration) {
	if a.Wait == 0 || wait < a.Wait {
		a.Wait = wait
	}
}

// maintenanceLeft returns how long the expiry of a node has to wait for the end of its maintenance. The maintenance ends by
// the state's clock, which may be ahead of this leader's.
func maintenanceLeft(state *fsm.State, change *fsm.Change, now time.Time) time.Duration {
	if latest := state.Time(); latest.After(now) {
		now = latest
	}
	node := state.Node(change.Node)
	if !change.IsExpiry() || node == nil || !node.Maintained(now) {
		return 0
	}
	return time.UnixMilli(node.Maintenance).Sub(now)
}

// IsFailure reports whether a change gives the slots of a failed node to others. The eviction governor limits such changes.
func IsFailure(change *fsm.Change) bool { return change.Kind == "expire" || change.Kind == "out" }

func isJoin(kind string) bool {
	return kind == "register" || kind == "return" || kind == "undrain" || kind == "replace"
}

func isAway(node *fsm.Node) bool {
	return node != nil && (node.Status == api.NodeDown || node.CutOff != "")
}

// WithoutUncheckedJoins returns the changes of a plan without any join if one of the joining nodes is still being checked. A plan for the
// other joins would give slots to that node too.
func WithoutUncheckedJoins(state *fsm.State, plan []api.ChangeID, isChecking func(*fsm.Node) bool) []api.ChangeID {
	if len(plan) == 0 {
		return plan
	}
	joins, mustWait := make(map[api.ChangeID]bool), false
	for _, change := range state.Pending() {
		node := state.Node(change.Node)
		if node != nil && isJoin(change.Kind) && slices.Contains(plan, change.ID) {
			joins[change.ID] = true
			mustWait = mustWait || isChecking(node)
		}
	}
	return slices.DeleteFunc(slices.Clone(plan), func(id api.ChangeID) bool { return mustWait && joins[id] })
}

// evictionBudget returns how many more failed nodes may lose their slots now. It counts the nodes that are down and lost
// their slots within the window. The history says when that was, unless it has forgotten the change.
func evictionBudget(state *fsm.State, policy Policy, now time.Time) int {
	nodes := state.Nodes()
	allowed := max(1, int(policy.EvictShare*float64(len(nodes))))
	lastDown := lastDownChange(state)
	for _, node := range nodes {
		replaced := node.Status == api.NodeDown && replaceable(state, node) && !node.Held
		if replaced && now.Sub(replacedAt(node, lastDown[node.Registration.ID])) < policy.EvictWindow {
			allowed--
		}
	}
	return allowed
}

// replacedAt returns when a node that is down lost its slots, the zero time if it did not. That can be long after it went
// down, because of a maintenance. lastDown is the change that marked the node as down, nil if the history has forgotten it;
// then the node is assumed to have lost its slots when it went down.
func replacedAt(node *fsm.Node, lastDown *fsm.Change) time.Time {
	switch {
	case lastDown == nil:
		return time.UnixMilli(node.Since)
	case lastDown.Kind == "out" && lastDown.Planned():
		return time.UnixMilli(lastDown.Time) // it finishes only when the last slot has moved
	case lastDown.Kind == "leave" || lastDown.Status != api.ChangeDone:
		return time.Time{}
	default:
		return time.UnixMilli(lastDown.Finished)
	}
}

// lastDownChange returns the last change that marked each node as down.
func lastDownChange(state *fsm.State) map[api.NodeID]*fsm.Change {
	last := make(map[api.NodeID]*fsm.Change)
	changes, _ := state.Changes(0, maxInt)
	for _, change := range changes { // newest first
		if change.IsExpiry() && last[change.Node] == nil {
			last[change.Node] = change
		}
	}
	return last
}

const maxInt = int(^uint(0) >> 1)

// Plan returns the wanted replicas of every slot, and the number of slots for which they change.
func Plan(state *fsm.State, changes []api.ChangeID) (want []ring.NodeIndex, moved int) {
	want, _, moved = plan(state, changes, nil)
	return want, moved
}

// Command is Plan, as the command that applies it.
func Command(state *fsm.State, changes []api.ChangeID) (command fsm.Want, moved int) {
	return CommandWithLoads(state, changes, nil)
}

// CommandWithLoads is Command for a plan that spares filling disks. loads may be nil.
func CommandWithLoads(state *fsm.State, changes []api.ChangeID, loads *balance.Loads) (command fsm.Want, moved int) {
	want, homes, moved := plan(state, changes, loads)
	return fsm.Want{PlanBase: state.PlanBase(), Want: fsm.PackWant(want), Changes: changes, Homes: homes}, moved
}

func plan(state *fsm.State, changes []api.ChangeID, loads *balance.Loads) (want []ring.NodeIndex, homes *fsm.Homes, moved int) {
	table, ends := current(state), endsExceptions(state, false, changes)
	l := newLayout(state, spread(state, evenTable(state), changes, mayMoveWaiting(state, changes)), changes)
	l.keepExceptions(func(ring.Slot) bool { return !ends })
	l.applyPins(changes)
	l.spareDisks(state, loads, nil)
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

// current returns the ring that a plan starts from: the present one, or in managed clusters the wanted one.
func current(state *fsm.State) *ring.Table {
	if state.HandsOver() {
		return state.WantTable()
	}
	return state.Table()
}

// spread returns the wanted replicas of all slots. Slots that the plan may not move keep theirs.
func spread(state *fsm.State, table *ring.Table, changes []api.ChangeID, takeFromWaiting bool) []ring.NodeIndex {
	if state.HandsOver() {
		return spreadManaged(state, table, changes)
	}
	free := movableSlots(state, table, changes)
	current := make([]ring.NodeIndex, 0, len(free)*table.Replicas)
	for _, slot := range free {
		current = append(current, table.ReplicasOf(slot)...)
	}
	assignment := ring.Assign(current, table.Replicas, candidates(state, takeFromWaiting))
	want := slices.Clone(table.Owners)
	for i, slot := range free {
		copy(want[int(slot)*table.Replicas:], assignment.Want[i*table.Replicas:(i+1)*table.Replicas])
	}
	return want
}

// movableSlots returns the slots that a plan may move: all except those in recovery, which a store may still report, and
// those of pinned nodes.
func movableSlots(state *fsm.State, table *ring.Table, changes []api.ChangeID) []ring.Slot {
	pinned := pinnedNodes(state, changes)
	free := make([]ring.Slot, 0, len(table.Epochs))
	for slot := range table.Epochs {
		stays := slices.ContainsFunc(table.ReplicasOf(ring.Slot(slot)), func(index ring.NodeIndex) bool { return pinned[index] })
		if !stays && !state.Slot(ring.Slot(slot)).Recovering() {
			free = append(free, ring.Slot(slot))
		}
	}
	return free
}

// pinnedNodes returns the nodes that are down but keep their slots: their state is needed, the governor holds them, they are
// in maintenance, or the plan does not include their expiry.
func pinnedNodes(state *fsm.State, changes []api.ChangeID) map[ring.NodeIndex]bool {
	expiring, planned := make(map[api.NodeID]bool), make(map[api.NodeID]bool)
	for _, change := range state.Pending() {
		if change.IsExpiry() {
			expiring[change.Node] = true
			planned[change.Node] = planned[change.Node] || slices.Contains(changes, change.ID)
		}
	}
	pinned := make(map[ring.NodeIndex]bool)
	for _, node := range state.Nodes() {
		id := node.Registration.ID
		awaited := !planned[id] && (expiring[id] || node.Maintained(state.Time()))
		if node.Status == api.NodeDown && !node.Draining && (!replaceable(state, node) || node.Held || awaited) {
			pinned[node.Index] = true
		}
	}
	return pinned
}

// replaceable reports whether other nodes may take over the slots of a node that is down.
func replaceable(state *fsm.State, node *fsm.Node) bool {
	if state.HandsOver() {
		return node.Out
	}
	return node.ResetsOnDown()
}

// mayMoveWaiting reports whether an operator requested one of the changes in a way that allows slots to leave nodes with
// on_down "wait", without their state.
func mayMoveWaiting(state *fsm.State, changes []api.ChangeID) bool {
	for _, id := range changes {
		change, problem := state.Change(id)
		if problem == nil && (change.Kind == "rebalance" || change.Kind == "weight" || change.Kind == "zone") {
			return true
		}
	}
	return false
}

// candidates returns the nodes that may hold slots. Draining nodes are not among them, nor those that are set aside, nor new ones
// that are cut off. With takeFromWaiting, slots may also leave nodes with on_down "wait".
func candidates(state *fsm.State, takeFromWaiting bool) []ring.Candidate {
	var list []ring.Candidate
	aside := setAside(state)
	for _, node := range state.Nodes() {
		if !node.Schedulable() || aside[node.Index] || awaitsRepair(state, node) {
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
func awaitsRepair(state *fsm.State, node *fsm.Node) bool {
	return node.CutOff != "" && !slices.Contains(current(state).Owners, node.Index) &&
		slices.ContainsFunc(state.Pending(), func(change *fsm.Change) bool { return change.Node == node.Registration.ID && isJoin(change.Kind) })
}

package ringstate

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// Remove removes a node. Slots that only it has are unassigned until the planner gives them to other nodes.
type Remove struct {
	Node api.NodeID `json:"node"`
	// Force gives up state that only this node has. It also ends the wait for the report of a node that is not registered.
	Force bool `json:"force"`
}

func (c Remove) apply(t *Txn) *api.Problem {
	if c.Force && t.state.Nodes.Get(c.Node) == nil && c.abandon(t) {
		return nil
	}
	known, problem := t.state.Nodes.Require(c.Node)
	if problem != nil {
		return problem
	}
	if problem := t.state.checkRemove(known, c.Force); problem != nil {
		return problem
	}
	t.nodes.supersedeExpiries(known)
	if t.info.HandsOver() {
		c.removeManaged(t, known)
		return nil
	}
	held, hasLent := t.slots.removeNode(known)
	t.removeNode(known)
	c.recordRemoval(t, held > 0 || hasLent, held)
	return nil
}

// removeNode takes the slots from a node in mode none. It returns how many the node has served, and whether it had lent any.
func (e *slotEditor) removeNode(known *Node) (held int, hasLent bool) {
	for number, slot := range e.state.Slots.all() {
		isLender := slices.Contains(slot.Lenders, known.ID())
		if slot.Primary != known.Index && slot.Awaits != known.ID() && !isLender {
			continue
		}
		held += countIf(slot.Primary == known.Index)
		hasLent = hasLent || isLender
		if e.state.info.Lends() {
			e.set(number, slot.withoutNode(known))
		} else {
			e.set(number, slot.unassigned())
		}
	}
	return held, hasLent
}

// recordRemoval records the removal as a change. lost is the number of slots whose last copy the node had.
func (c Remove) recordRemoval(t *Txn, plan bool, lost int) *history.Change {
	status := api.ChangeDone
	if plan {
		status = api.ChangePending
	}
	change := t.changes.Add("remove", c.Node, status)
	if lost > 0 && t.hasState() {
		change.Lossy, change.LeavesState = true, lost
		change.Detail = fmt.Sprintf("%d slots were given up with it", lost)
	}
	return change
}

// removeManaged removes a node of a managed cluster from all slots and from the list of nodes.
func (c Remove) removeManaged(t *Txn, known *Node) {
	unreported := 0
	if known.Awaited {
		unreported = t.state.RecoveringFrom(c.Node)
	}
	lost := t.removeFromISRs(known)
	t.slots.endRecoveries()
	wanted := t.slots.removeFromWants(known.Index)
	t.removeNode(known)
	change := c.recordRemoval(t, wanted > 0 || lost > 0, lost)
	if unreported > 0 {
		change.Lossy = true
		change.Detail = history.JoinDetail(change.Detail, fmt.Sprintf("%d slots did not wait for its report", unreported))
	}
}

// abandon ends the wait for a node that is not registered, but that a report or a snapshot names as a replica. It
// reports whether a slot waited for it.
func (c Remove) abandon(t *Txn) bool {
	if t.state.Slots.recovering == 0 {
		return false
	}
	lost := 0
	for number, slot := range t.state.Slots.all() {
		switch {
		case slot.claimedBy(c.Node):
			t.slots.dropClaimant(number, c.Node)
			lost++
		case slot.Awaits == c.Node:
			t.slots.set(number, slot.unassigned())
			lost++
		}
	}
	if lost > 0 {
		c.recordRemoval(t, true, lost)
	}
	return lost > 0
}

// removeNode removes a node from the list of nodes.
func (t *Txn) removeNode(known *Node) {
	if t.info.HandsOver() && known.Registration.StoreID != "" {
		t.state.Nodes.removed = t.state.Nodes.removed.with(known.Registration)
	}
	i, _ := t.state.Nodes.search(known.Registration.ID)
	t.state.Nodes.byID = slices.Delete(slices.Clone(t.state.Nodes.byID), i, i+1)
	t.nodes.set(known.Index, nil)
	t.tenants.NodeRemoved()
}

// removeFromISRs removes a node from all in-sync sets, and no longer waits for its report. It returns how many slots no
// other node has.
func (t *Txn) removeFromISRs(node *Node) (lost int) {
	if node.Awaited {
		removed := *node
		removed.Awaited = false
		t.nodes.set(node.Index, &removed)
	}
	for number, slot := range t.state.Slots.all() {
		if slot.claimedBy(node.Registration.ID) {
			lost += countIf(t.slots.dropClaimant(number, node.Registration.ID))
			continue
		}
		member, holds := slot.holds(node.Index)
		switch {
		case !holds:
		case len(slot.ISR) == 1 && node.Status == api.NodeDown && t.compareFormer(number):
			lost++
		case len(slot.ISR) > 1 && slot.Undecided() != "":
			others := slices.DeleteFunc(t.state.Nodes.pastHolders(slot), func(index ring.NodeIndex) bool { return index == node.Index })
			t.slots.compare(number, api.StoreCompared, others)
			lost++
		case len(slot.ISR) == 1:
			t.slots.set(number, slot.unassigned())
			lost++
		default:
			next, kind := t.state.configWithout(number, member)
			t.slots.set(number, slot.with(next, SlotKind(kind), ""))
		}
	}
	return lost
}

// configWithout returns the next configuration of a slot without one of its several replicas, and the kind of proposal
// that it corresponds to. If the primary is removed and no other replica is up, the next primary is one that is down and
// has to come back.
func (v View) configWithout(slot ring.Slot, member Replica) (ownership.Config[Replica], ownership.ProposalKind) {
	now := v.Slots.At(slot).config()
	others := slices.DeleteFunc(slices.Clone(now.ISR), func(r Replica) bool { return r == member })
	if member != now.Primary {
		return ownership.Config[Replica]{Epoch: now.Epoch + 1, Primary: now.Primary, ISR: others}, ownership.Shrink
	}
	next, outcome := ownership.Failover(now, func(r Replica) bool { return r != member && v.Nodes.up(r) }, v.preferredPrimary(slot))
	if outcome != ownership.Moved {
		next = ownership.Config[Replica]{Epoch: now.Epoch + 1, Primary: v.preferredPrimary(slot)(others), ISR: others}
	}
	return next, ownership.Promote
}

// checkRemove refuses to remove a node that has the only copy of a slot, or whose slots no other node can take.
func (v View) checkRemove(known *Node, force bool) *api.Problem {
	if force {
		return nil
	}
	if problem := v.checkRemoveWithSessions(known); problem != nil {
		return problem
	}
	id, only := known.Registration.ID, 0
	switch {
	case v.info.HandsOver():
		if waiting := v.RecoveringFrom(id); waiting > 0 && known.Awaited {
			return api.NewProblem(api.CodeLastCopy, "%d slots recover and wait for the report of node %s", waiting, id).
				WithNext("bring it back, or declare it lost with --force (force=lossy)")
		}
		only = v.onlyCopies(known)
	case !known.ResetsOnDown():
		only = v.Slots.Held()[known.Index]
	}
	if only > 0 {
		return api.NewProblem(api.CodeLastCopy, "node %s has the only copy of %d slots", id, only).
			WithNext("drain it first (stead nodes drain %s), or remove it with --force (force=lossy), which loses that state", id)
	}
	if v.holdsAny(known) && !v.Nodes.otherAvailable(known) {
		return api.NewProblem(api.CodeLastNode, "no other node could take the slots of %s", id).
			WithNext("register another node first, or force it")
	}
	return nil
}

// onlyCopies counts the slots of which no other copy exists: neither on a node that is up nor on the disk of one that is
// down.
func (v View) onlyCopies(known *Node) (slots int) {
	for _, slot := range v.Slots.all() {
		if _, holds := slot.holds(known.Index); !holds {
			slots += countIf(slot.claimedBy(known.Registration.ID) && len(slot.Claim) == 1)
			continue
		}
		slots += countIf(!slices.ContainsFunc(slot.ISR, func(r Replica) bool {
			return r.Node != known.Index && (v.Nodes.up(r) || v.Nodes.registered(r) && !v.Nodes.byIndex[r.Node].Registration.Volatile)
		}))
	}
	return slots
}

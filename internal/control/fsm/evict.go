package fsm

import (
	"fmt"

	"github.com/stead-io/stead/api"
)

// Evict drains a node without its cooperation: replicas in sync take over its slots at once.
type Evict struct {
	Node api.NodeID `json:"node"`
}

func (c Evict) apply(t *txn) *api.Problem {
	known, problem := t.state.nodes.require(c.Node)
	if problem != nil {
		return problem
	}
	if !known.Draining || known.DiskFull {
		if problem := t.setDraining(known, true); problem != nil {
			return problem
		}
	}
	moved, _ := t.failOver(func(r Replica) bool { return r.Node != known.Index && t.state.nodes.up(r) }, noneStopped)
	stuck := len(t.state.StuckSlots(known))
	change := t.addChange("evict", c.Node, api.ChangePending)
	change.Detail = fmt.Sprintf("%d slots went to replicas in sync, %d could not be taken", moved[known.Index], stuck)
	return nil
}

// StuckSlots returns the slots that no node but the given one can serve, in ascending order, and the reasons.
func (s *State) StuckSlots(node *Node) []api.MoveBlocked {
	var list []api.MoveBlocked
	for number, slot := range s.slots.all() {
		if slot.Primary != node.Index {
			continue
		}
		blocked := api.MoveBlocked{Slot: number, Reason: "it has the only copy"}
		if len(slot.ISR) > 1 {
			other := slot.ISR[1]
			blocked.To, blocked.Reason = s.nodes.byIndex[other.Node].Registration.ID, "the other replicas in sync are down"
		}
		list = append(list, blocked)
	}
	return list
}

// MarkOut marks a node as out: it has been down for so long that other nodes take over its share of the ring.
type MarkOut struct {
	Node    api.NodeID    `json:"node"`
	Session api.SessionID `json:"session"` // the command is refused if the node has a newer one
	// Damaged is set if the reason is a damaged file, and names it. It is recorded also if the node is out or draining already, and needs
	// DamageLevel.
	Damaged string `json:"damaged,omitempty"`
}

// DamageLevel is the level from which on the state says which nodes have ended because of a damaged file.
const DamageLevel = 10

func (c MarkOut) apply(t *txn) *api.Problem {
	known, problem := t.state.nodes.require(c.Node)
	switch {
	case !t.state.HandsOver() && !t.state.Lends():
		return t.state.needsHandovers()
	case problem != nil:
		return problem
	case known.Session != c.Session:
		return sessionEnded(c.Node)
	case known.Status != api.NodeDown || known.Out && c.Damaged == "":
		t.result.Note = "the node is up, or out already"
		return nil
	}
	if t.state.Lends() {
		c.endLending(t, known)
		return nil
	}
	node := *known
	node.Out = true
	reason := "down for long"
	if c.Damaged != "" {
		node.Damaged, node.Out, reason = c.Damaged, known.Out || !known.Draining, "its data directory is damaged"
	}
	t.setNode(node.Index, &node)
	if node.Out != known.Out {
		t.addChange("out", c.Node, api.ChangePending).Detail = reason + "; others take over its part of the ring"
	}
	return nil
}

// endLending lets other nodes have the slots of a node for good. A node that has stopped on purpose leaves the ring.
func (c MarkOut) endLending(t *txn, known *Node) {
	status, detail := api.ChangeDone, "down for long"
	if t.state.SlotsLent()[c.Node] > 0 || t.state.holdsAny(known) {
		status, detail = api.ChangePending, detail+"; others keep its slots"
	}
	if known.Left {
		t.removeFromSlots(known)
		t.removeNode(known)
		detail += "; it had stopped, and leaves the ring"
	} else {
		node := *known
		node.Out = true
		t.setNode(node.Index, &node)
	}
	t.addChange("out", c.Node, status).Detail = detail
}

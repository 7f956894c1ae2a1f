package ringstate

import (
	"fmt"

	"github.com/stead-io/stead/api"
)

// Evict drains a node without its cooperation: replicas in sync take over its slots at once.
type Evict struct {
	Node api.NodeID `json:"node"`
}

func (c Evict) apply(t *Txn) *api.Problem {
	known, problem := t.state.Nodes.Require(c.Node)
	if problem != nil {
		return problem
	}
	if !known.Draining || known.DiskFull {
		if problem := t.nodes.setDraining(known, true); problem != nil {
			return problem
		}
	}
	moved, _ := t.failOver(func(r Replica) bool { return r.Node != known.Index && t.state.Nodes.up(r) }, noneStopped)
	stuck := len(t.state.StuckSlots(known))
	change := t.changes.Add("evict", c.Node, api.ChangePending)
	change.Detail = fmt.Sprintf("%d slots went to replicas in sync, %d could not be taken", moved[known.Index], stuck)
	return nil
}

// StuckSlots returns the slots that no node but the given one can serve, in ascending order, and the reasons.
func (v View) StuckSlots(node *Node) []api.MoveBlocked {
	var list []api.MoveBlocked
	for number, slot := range v.Slots.all() {
		if slot.Primary != node.Index {
			continue
		}
		blocked := api.MoveBlocked{Slot: number, Reason: "it has the only copy"}
		if len(slot.ISR) > 1 {
			other := slot.ISR[1]
			blocked.To, blocked.Reason = v.Nodes.byIndex[other.Node].Registration.ID, "the other replicas in sync are down"
		}
		list = append(list, blocked)
	}
	return list
}

// MarkOut marks a node as out: it has been down for so long that other nodes take over its share of the ring.
type MarkOut struct {
	Node    api.NodeID    `json:"node"`
	Session api.SessionID `json:"session"` // the command is refused if the node has a newer one
	// Damaged is set if the reason is a damaged file, and names it. It is recorded also if the node is out or draining already.
	Damaged string `json:"damaged,omitempty"`
}

func (c MarkOut) apply(t *Txn) *api.Problem {
	known, problem := t.state.Nodes.Require(c.Node)
	switch {
	case !t.info.HandsOver() && !t.info.Lends():
		return needsHandovers(t.info.Settings)
	case problem != nil:
		return problem
	case known.Session != c.Session:
		return sessionEnded(c.Node)
	case known.Status != api.NodeDown || known.Out && c.Damaged == "":
		t.changes.Note = "the node is up, or out already"
		return nil
	}
	if t.info.Lends() {
		c.endLending(t, known)
		return nil
	}
	node := *known
	node.Out = true
	reason := "down for long"
	if c.Damaged != "" {
		node.Damaged, node.Out, reason = c.Damaged, known.Out || !known.Draining, "its data directory is damaged"
	}
	t.nodes.set(node.Index, &node)
	if node.Out != known.Out {
		t.changes.Add("out", c.Node, api.ChangePending).Detail = reason + "; others take over its part of the ring"
	}
	return nil
}

// endLending lets other nodes have the slots of a node for good. A node that has stopped on purpose leaves the ring.
func (c MarkOut) endLending(t *Txn, known *Node) {
	status, detail := api.ChangeDone, "down for long"
	if t.state.Slots.Lent()[c.Node] > 0 || t.state.holdsAny(known) {
		status, detail = api.ChangePending, detail+"; others keep its slots"
	}
	if known.Left {
		t.slots.removeNode(known)
		t.removeNode(known)
		detail += "; it had stopped, and leaves the ring"
	} else {
		node := *known
		node.Out = true
		t.nodes.set(node.Index, &node)
	}
	t.changes.Add("out", c.Node, status).Detail = detail
}

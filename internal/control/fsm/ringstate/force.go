package ringstate

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// Force makes a node's store the only replica of a slot, whatever the store holds. It is the last resort: state may be
// lost, and previous replicas are not fenced. The command is refused if the slot's primary is up.
type Force struct {
	Slot ring.Slot  `json:"slot"`
	Node api.NodeID `json:"node"`
}

func (c Force) apply(t *Txn) *api.Problem {
	if int(c.Slot) >= t.state.Slots.Count() {
		return api.NewProblem(api.CodeRingGeometry, "there is no slot %d: the ring has %d slots", c.Slot, t.state.Slots.Count()).InField("slot")
	}
	node, problem := t.state.Nodes.Require(c.Node)
	if problem != nil {
		return problem
	}
	if node.Status == api.NodeDown || node.notSeenSinceRestore() {
		return api.NewProblem(api.CodeConflict, "node %s is down and cannot take the slot", c.Node).InField("node").WithNext("start it")
	}
	if problem := c.checkUnserved(t.state); problem != nil {
		return problem
	}
	slot := t.state.Slots.At(c.Slot)
	next, refusal := ownership.Decide(slot.config(), ownership.Proposal[Replica]{
		Kind: ownership.Force, Base: slot.Epoch, Primary: node.replica(), ISR: node.soleISR(),
	}, t.state.clusterState(c.Slot))
	if refusal != ownership.Accepted {
		return api.NewProblem(api.CodeConflict, "slot %d cannot be forced to node %s: %s", c.Slot, c.Node, refusal)
	}
	detail := t.state.Nodes.describeLoss(slot)
	forced := slot.with(next, SlotKind(ownership.Force), "")
	forced.Awaits, forced.Claim = "", nil
	t.slots.set(c.Slot, forced)
	change := t.changes.Add("force", c.Node, api.ChangeDone)
	change.Words = fmt.Sprintf("force slot %d to %s", c.Slot, c.Node)
	change.Lossy, change.Detail = true, detail
	return nil
}

// checkUnserved refuses to take a slot from a primary that is up: updates that it acknowledged would be lost, although
// the slot can be moved without loss.
func (c Force) checkUnserved(s View) *api.Problem {
	primary := s.Slots.At(c.Slot).config().Primary
	if !s.Nodes.up(primary) || s.Nodes.byIndex[primary.Node].notSeenSinceRestore() {
		return nil
	}
	id := s.Nodes.byIndex[primary.Node].Registration.ID
	return api.NewProblem(api.CodeSlotServed, "slot %d is served by node %s, which is up", c.Slot, id).InField("slot").
		WithNext("move it with its state: stead nodes drain %s, or stead ring plan; if %s hangs, stead nodes evict %s, or stop it", id, id, id)
}

// describeLoss describes, for the history, what forcing a slot gives up.
func (n *Nodes) describeLoss(slot Slot) string {
	primary := n.At(slot.Primary)
	switch {
	case slot.Awaits == allNodes:
		return fmt.Sprintf("unfenced: the slot waited for the reports of %d nodes", n.awaited)
	case slot.Recovering():
		return fmt.Sprintf("unfenced: the slot waited for the report of node %s", slot.Awaits)
	case primary == nil:
		return fmt.Sprintf("unfenced: nobody held the slot since epoch %d", slot.Epoch)
	default:
		return fmt.Sprintf("unfenced: node %s was primary in epoch %d, and what only its in-sync set has is given up", primary.Registration.ID, slot.Epoch)
	}
}

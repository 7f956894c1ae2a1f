package ringstate

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// Marks records how far the stores of nodes have written, as their beats say. A store that registers with a lower mark later has
// lost writes.
type Marks struct {
	Marks []NodeMark `json:"marks"`
}

// NodeMark is the mark of a node's store. It is ignored if the node has another session by now.
type NodeMark struct {
	Node    api.NodeID    `json:"node"`
	Session api.SessionID `json:"session"`
	Mark    uint64        `json:"mark"`
}

func (c Marks) apply(t *Txn) *api.Problem {
	for _, reported := range c.Marks {
		if known := t.state.Nodes.Get(reported.Node); known != nil && known.Session == reported.Session && known.Mark < reported.Mark {
			node := *known
			node.Mark = reported.Mark
			t.nodes.set(node.Index, &node)
		}
	}
	t.state.Slots.planIndex = t.before.Slots.planIndex // no plan depends on marks
	return nil
}

// keepMark moves the mark of a registration to the node. It reports whether the store has less than it once reported. was is nil
// for a new node.
func (n *Node) keepMark(was *Node) (isOlder bool) {
	mark := n.Registration.Mark
	n.Registration.Mark, n.Mark = 0, mark
	if was == nil || was.Registration.StoreID != n.Registration.StoreID {
		return false
	}
	n.Mark = max(mark, was.Mark)
	return 0 < mark && mark < was.Mark && was.Registration.Nonce != n.Registration.Nonce
}

// returnOlder takes a node that has returned with an older disk out of all in-sync sets, and records that.
func (t *Txn) returnOlder(node *Node) {
	shared, sole := 0, 0
	for number, slot := range t.state.Slots.all() {
		if slot.Recovering() || slot.Undecided() != "" {
			continue
		}
		switch wasInSync := slot.config().InSync(node.replica()); {
		case t.slots.withoutOlder(number, node) == ownership.Lost:
			sole++
		case wasInSync:
			shared++
		}
	}
	id := node.Registration.ID
	change := t.changes.Add(api.ChangeOlderDisk, id, api.ChangeDone)
	change.Words = fmt.Sprintf("older disk of %s", id)
	change.Detail = fmt.Sprintf("it gets %d slots back from replicas in sync", shared)
	if change.Lossy = sole > 0; change.Lossy {
		change.Detail += fmt.Sprintf("; %d slots had no other replica in sync: they continue with the best log; if there were writes that only %s had, they are lost", sole, id)
	}
}

// withoutOlder takes a node that has lost writes of a slot out of its in-sync set. If it was alone there, the logs are compared.
func (e *slotEditor) withoutOlder(number ring.Slot, node *Node) ownership.Outcome {
	slot := e.state.Slots.At(number)
	now := slot.config()
	next, outcome := ownership.WithoutOlder(now, node.replica(), e.state.Nodes.up, e.state.preferredPrimary(number))
	switch {
	case outcome == ownership.Lost:
		e.compare(number, api.StoreCompared, e.state.mayHaveState(number))
	case outcome == ownership.Moved && now.InSync(node.replica()):
		e.set(number, slot.with(next, SlotKind(ownership.Promote), ""))
	case outcome == ownership.Moved:
		e.set(number, slot.with(next, SlotKind(ownership.Abort), ""))
	}
	return outcome
}

// proposeDamage decides the report of a node that damaged files have cost it a slot. The refusal is GivenUp if the slot was given to it
// whatever it has. That was after the damage: a node finds it at its start, and the primary's registration ends an epoch.
func (t *Txn) proposeDamage(number ring.Slot, by *Node) ownership.Refusal {
	switch slot := t.state.Slots.At(number); {
	case slot.Recovering():
		return ownership.NotPrimary
	case slot.Undecided() != "":
		return ownership.Accepted // the node is in no later in-sync set, unless an operator chooses it
	case slot.config().Primary == by.replica() && (slot.Kind == SlotKind(ownership.Force) || slot.Kind == KindAssign):
		return ownership.GivenUp
	}
	if t.slots.withoutOlder(number, by) == ownership.Lost {
		t.recordLoss(by, "damaged files have cost it slots that had no other replica in sync: they continue only with a replica that has "+
			"all writes that it still knows of")
	}
	return ownership.Accepted
}

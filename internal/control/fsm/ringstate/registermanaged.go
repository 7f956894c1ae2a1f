package ringstate

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// renewManaged updates the slots of a node that registered again, in a managed cluster. A new process does not know what
// the previous one promised, so it can only be primary in epochs that begin now. A new store is empty.
func (c Register) renewManaged(t *Txn, was, is *Node, isOlder bool) {
	before, after := was.Registration, is.Registration
	sameProcess := after.Nonce != "" && after.Nonce == before.Nonce && after.StoreID == before.StoreID
	var restarted restartCount
	if !sameProcess {
		restarted = c.restartSlots(t, is)
	}
	switch {
	case before.StoreID != after.StoreID:
		t.nodes.supersedeExpiries(was)
		c.recordReplacement(t, was, is, restarted)
	case was.Status == api.NodeDown:
		t.nodeBackManaged(was)
	case before.Address != after.Address:
		t.changes.Add("register", after.ID, api.ChangeDone).Detail = "moved to " + after.Address
	default:
		t.changes.Cause = "register " + string(after.ID)
	}
	if isOlder {
		t.returnOlder(is)
	}
	t.failOver(t.state.Nodes.up, noneStopped)
}

// restartCount counts the slots whose only copy was lost with the previous process or store, and those among them that
// were created again, empty, or continue with the log of a former replica.
type restartCount struct{ lost, recreated, compared int }

func (c Register) restartSlots(t *Txn, node *Node) (count restartCount) {
	for number, slot := range t.state.Slots.all() {
		member, holds := slot.holds(node.Index)
		if !holds {
			continue
		}
		if how := slot.Undecided(); how != "" {
			t.slots.compare(number, how, t.state.Nodes.pastHolders(slot)) // the node's report may no longer be true
			continue
		}
		next, outcome := ownership.Reregistered(slot.config(), member, node.replica(), t.state.Nodes.up, t.state.preferredPrimary(number))
		if outcome == ownership.Moved && !slices.ContainsFunc(next.ISR, t.state.Nodes.registered) {
			outcome = ownership.Lost // the other replicas were lost before, so this was the last copy
		}
		switch outcome {
		case ownership.Moved, ownership.Reopened:
			t.slots.set(number, slot.with(next, SlotKind(ownership.Promote), ""))
		case ownership.Lost:
			count.lost++
			if t.info.Settings.OnLastCopy == api.OnLastCopyRecreate {
				if t.compareFormer(number) {
					count.compared++
					continue
				}
				t.assignAlone(number, node)
				count.recreated++
			}
		}
	}
	return count
}

// assignAlone makes a node the only replica of a slot, which begins with what that node has.
func (t *Txn) assignAlone(number ring.Slot, node *Node) {
	slot := t.state.Slots.At(number)
	first := ownership.Config[Replica]{Epoch: slot.Epoch + 1, Primary: node.replica(), ISR: node.soleISR()}
	t.slots.set(number, slot.with(first, KindAssign, ""))
}

func (Register) recordReplacement(t *Txn, was, is *Node, count restartCount) {
	status := api.ChangeDone
	if was.needsPlan() {
		status = api.ChangePending
	}
	change := t.changes.Add("replace", is.Registration.ID, status)
	change.Detail = "another store"
	change.Lossy = count.recreated+count.compared > 0
	if count.compared > 0 {
		change.Detail += fmt.Sprintf("; %d slots continue with what replicas have that were in sync earlier", count.compared)
	}
	if waiting := count.lost - count.recreated - count.compared; waiting > 0 {
		change.Detail += fmt.Sprintf("; the only copy of %d slots was in the old one: they wait to be forced", waiting)
	}
	if count.recreated > 0 {
		change.Detail += fmt.Sprintf("; %d slots begin empty, their only copy is gone", count.recreated)
	}
}

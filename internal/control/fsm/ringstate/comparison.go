package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// A slot is undecided if no store is known to have all of its state. Its in-sync set then has the nodes that may have the most,
// with api.StoreCompared or api.StoreDiverged in place of their stores. No such replica is up, so the slot is stranded, and no store
// finds itself in the set.

// LogReport is where a node's log of a slot ends.
type LogReport struct {
	Node api.NodeID `json:"node"`
	Log  api.LogEnd `json:"log"`
}

// Undecided returns api.StoreCompared or api.StoreDiverged if the slot is undecided, and otherwise "".
func (s Slot) Undecided() api.StoreID {
	if len(s.ISR) > 0 && (s.ISR[0].Store == api.StoreCompared || s.ISR[0].Store == api.StoreDiverged) {
		return s.ISR[0].Store
	}
	return ""
}

// Unreported returns the nodes whose logs the comparison of a slot waits for.
func (v View) Unreported(number ring.Slot) (nodes []api.NodeID) {
	slot := v.Slots.At(number)
	for _, replica := range slot.ISR {
		id := v.Nodes.byIndex[replica.Node].Registration.ID
		if !slices.ContainsFunc(slot.Reports, func(r LogReport) bool { return r.Node == id }) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// compare makes a slot undecided between nodes, in a new epoch. The list may have a node more than once.
func (e *slotEditor) compare(number ring.Slot, how api.StoreID, nodes []ring.NodeIndex) {
	slot := e.state.Slots.At(number)
	next := ownership.Config[Replica]{Epoch: slot.Epoch + 1, Primary: Replica{Node: nodes[0], Store: how}}
	for _, index := range nodes {
		if replica := (Replica{Node: index, Store: how}); !next.InSync(replica) && len(next.ISR) < isrMax {
			next.ISR = append(next.ISR, replica)
		}
	}
	e.set(number, slot.with(next, SlotKind(ownership.Compare), ""))
}

// compareFormer is for a slot whose last replica in sync is gone. If nodes that were in sync before have a disk, the slot continues
// with the best of their logs instead of an empty one. It reports whether there are any.
func (t *Txn) compareFormer(number ring.Slot) bool {
	var nodes []ring.NodeIndex
	for _, id := range t.state.Slots.At(number).Former {
		if node := t.state.Nodes.Get(id); node != nil && !node.Registration.Volatile && !t.nodes.isLeaving(node.Index) {
			nodes = append(nodes, node.Index)
		}
	}
	if len(nodes) > 0 {
		t.slots.compare(number, api.StoreCompared, nodes)
	}
	return len(nodes) > 0
}

// proposeLog decides a proposal that is about a node's own log. It reports in ok whether the proposal is of such a kind.
func (t *Txn) proposeLog(by *Node, asked api.SlotProposal) (refusal ownership.Refusal, ok bool) {
	kind, _ := ownership.ParseKind(asked.Kind)
	slot := t.state.Slots.At(asked.Slot)
	switch {
	case !kind.IsAboutLog():
		return "", false
	case asked.Log == nil || !t.info.ChecksDisks():
		return ownership.Malformed, true
	case asked.Base != slot.Epoch:
		return ownership.StaleEpoch, true
	case kind == ownership.Compare:
		return t.slots.reportLog(asked.Slot, by, *asked.Log), true
	case asked.Log.Damaged:
		return t.proposeDamage(asked.Slot, by), true
	case slot.Primary == ring.NoNode || slot.Undecided() != "":
		return ownership.Malformed, true
	case ownership.IsGivenUp(*asked.Log, slot.GivenUp):
		return ownership.GivenUp, true
	}
	how, nodes := api.StoreID(api.StoreCompared), append([]ring.NodeIndex{slot.Primary, by.Index}, t.state.mayHaveState(asked.Slot)...)
	if kind == ownership.Diverge {
		how, nodes = api.StoreDiverged, nodes[:2]
	}
	t.recordLoss(t.state.Nodes.byIndex[slot.Primary], "it was primary without writes that "+string(by.Registration.ID)+" has, and may have served outdated state")
	t.slots.compare(asked.Slot, how, nodes)
	return ownership.Accepted, true
}

// recordLoss records that a node lacks committed records of a slot. Losses in a row share a change, because one disk causes many.
func (t *Txn) recordLoss(node *Node, detail string) {
	const sharedFor = 60_000 // milliseconds
	id := node.Registration.ID
	last, problem := t.state.history.Change(t.state.history.LastDeliberate())
	if problem == nil && last.Kind == api.ChangeOlderDisk && last.Node == id && t.info.Clock-last.Time < sharedFor {
		t.continued = append(t.continued, last)
		return
	}
	change := t.changes.Add(api.ChangeOlderDisk, id, api.ChangeDone)
	change.Words = "older disk of " + string(id)
	change.Detail = detail
}

// reportLog records a node's log. After the last one, the node with the best log becomes the only replica in sync. If no log
// replaces a damaged one, an operator has to choose.
func (e *slotEditor) reportLog(number ring.Slot, by *Node, log api.LogEnd) ownership.Refusal {
	slot, id := e.state.Slots.At(number), by.Registration.ID
	if _, holds := slot.holds(by.Index); !holds || slot.Undecided() != api.StoreCompared {
		return ownership.NotInSync
	}
	if !slices.Contains(e.state.Unreported(number), id) {
		return ownership.Accepted // the node has not received the response
	}
	slot.Reports = append(slices.Clone(slot.Reports), LogReport{Node: id, Log: log})
	if len(slot.Reports) < len(slot.ISR) {
		e.set(number, slot)
		return ownership.Accepted
	}
	usable := slices.DeleteFunc(slices.Clone(slot.Reports), func(candidate LogReport) bool {
		return candidate.Log.Damaged || slices.ContainsFunc(slot.Reports, func(other LogReport) bool {
			return other.Log.Damaged && !ownership.Replaces(candidate.Log, other.Log, slot.GivenUp)
		})
	})
	if len(usable) == 0 {
		e.compare(number, api.StoreDiverged, e.state.Nodes.pastHolders(slot))
		return ownership.Accepted
	}
	most := slices.MaxFunc(usable, func(a, b LogReport) int { return ownership.CompareLogs(a.Log, b.Log, slot.GivenUp) })
	var best []Replica
	for _, report := range usable {
		if ownership.CompareLogs(report.Log, most.Log, slot.GivenUp) == 0 {
			best = append(best, e.state.Nodes.Get(report.Node).replica())
		}
	}
	primary := e.state.preferredPrimary(number)(best)
	next := ownership.Config[Replica]{Epoch: slot.Epoch + 1, Primary: primary, ISR: []Replica{primary}}
	e.set(number, slot.with(next, SlotKind(ownership.Compare), id))
	return ownership.Accepted
}

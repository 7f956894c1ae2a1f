package ringstate

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// After a restore, the state may be older than what the nodes know. Slots recover: no node serves them until the nodes
// that may know better have reported.

// Report is what a node's store last acted on before the state was restored: the ring that it knew. Per slot, the report
// with the highest epoch counts.
type Report struct {
	Node    api.NodeID    `json:"node"`
	Session api.SessionID `json:"session"`
	Version api.Version   `json:"version"` // of that ring; zero if the node had none
	// Owners are the nodes that Rows refer to by index.
	Owners []api.NodeID `json:"owners,omitempty"`
	// Rows holds, for each slot that had an owner: slot uint16, epoch uint64, owner uint16, all big-endian.
	Rows []byte `json:"rows,omitempty"`
	// Configs are the slot configurations that the store had adopted. In managed clusters they take the place of Rows.
	Configs []api.SlotConfig `json:"configs,omitempty"`
}

const reportRowSize = 2 + 8 + 2

// ReportOf returns the report of a node that last acted on the table, without what the state knows already. The table is
// nil if the node had none.
func (v View) ReportOf(node api.NodeID, session api.SessionID, table *ring.Table) Report {
	report := Report{Node: node, Session: session}
	if table == nil {
		return report
	}
	report.Version = table.Version
	places := make(map[ring.NodeIndex]uint16)
	for i := range min(len(table.Epochs), v.Slots.Count()) {
		slot, epoch := ring.Slot(i), table.Epochs[i]
		index := table.Primary(slot)
		owner, owned := table.Node(index)
		if !owned || epoch <= v.Slots.At(slot).Known {
			continue
		}
		place, known := places[index]
		if !known {
			place = uint16(len(report.Owners))
			places[index] = place
			report.Owners = append(report.Owners, owner.ID)
		}
		report.Rows = binary.BigEndian.AppendUint16(report.Rows, uint16(slot))
		report.Rows = binary.BigEndian.AppendUint64(report.Rows, uint64(epoch))
		report.Rows = binary.BigEndian.AppendUint16(report.Rows, place)
	}
	return report
}

// apply accepts a report only during the recovery. Later, the slots have moved on from what it says.
func (c Report) apply(t *Txn) *api.Problem {
	node, problem := t.state.Nodes.Require(c.Node)
	switch {
	case problem != nil:
		return problem
	case node.Session != c.Session:
		return sessionEnded(c.Node)
	case c.Version.Generation >= t.info.Generation:
		return api.NewProblem(api.CodeInvalid, "generation %d of the reported ring is not an earlier one", c.Version.Generation).InField("version")
	case !t.state.InRecovery():
		t.changes.Note = "nothing waits for a report"
		return nil
	}
	moved, lossy, problem := c.applySlots(t)
	if problem != nil {
		return problem
	}
	t.changes.Cause = "report " + string(c.Node)
	t.stopAwaiting(node)
	if moved > 0 {
		change := t.changes.Add("report", c.Node, api.ChangeDone)
		change.Lossy = lossy
		change.Progress = api.Progress{Done: moved, Total: moved}
		change.Detail = fmt.Sprintf("as of ring %s %d slots belonged elsewhere than was restored", c.Version, moved)
	}
	return nil
}

// applySlots applies the part of the report that is newer than the state. It counts the slots that have other replicas
// than the state said; lossy reports whether one of them has been served since the restore.
func (c Report) applySlots(t *Txn) (moved int, lossy bool, problem *api.Problem) {
	rows, err := c.unpackRows(t.state)
	if err == nil && t.info.HandsOver() {
		rows, err = nil, c.checkConfigs(t.state)
	}
	if err != nil {
		return 0, false, api.NewProblem(api.CodeInvalid, "%v", err).InField("rows")
	}
	count := func(changed, served bool) {
		moved += countIf(changed)
		lossy = lossy || served
	}
	for _, row := range rows {
		count(c.applyOwner(t, row))
	}
	if t.info.HandsOver() {
		for _, config := range c.Configs {
			count(c.applyConfig(t, config))
		}
	}
	return moved, lossy, nil
}

// reportedOwner is one row of a report.
type reportedOwner struct {
	slot  ring.Slot
	epoch ring.Epoch
	owner api.NodeID
}

func (c Report) unpackRows(s View) ([]reportedOwner, error) {
	if len(c.Rows)%reportRowSize != 0 || len(c.Rows)/reportRowSize > s.Slots.Count() {
		return nil, fmt.Errorf("%d bytes are not a list of rows of %d bytes for %d slots", len(c.Rows), reportRowSize, s.Slots.Count())
	}
	var list []reportedOwner
	for rows := c.Rows; len(rows) > 0; rows = rows[reportRowSize:] {
		slot, owner := binary.BigEndian.Uint16(rows), binary.BigEndian.Uint16(rows[10:])
		if int(slot) >= s.Slots.Count() || int(owner) >= len(c.Owners) {
			return nil, fmt.Errorf("slot %d or owner %d is out of range", slot, owner)
		}
		if err := c.Owners[owner].Validate(); err != nil {
			return nil, err
		}
		epoch := ring.Epoch(binary.BigEndian.Uint64(rows[2:]))
		if epoch > api.EpochFloor(s.info.Generation) {
			return nil, fmt.Errorf("epoch %d of slot %d belongs to this generation, not to an earlier one", epoch, slot)
		}
		list = append(list, reportedOwner{ring.Slot(slot), epoch, c.Owners[owner]})
	}
	return list, nil
}

// applyOwner gives a slot to its reported owner if the epoch is higher than the known one. It returns whether
// that is another node than before, and whether that other node has served the slot since the restore.
func (c Report) applyOwner(t *Txn, row reportedOwner) (changed, served bool) {
	slot := t.state.Slots.At(row.slot)
	if row.epoch <= slot.Known {
		return false, false
	}
	next := slot
	next.Known = row.epoch
	owner := t.state.Nodes.Get(row.owner)
	if primary := t.state.Nodes.At(slot.Primary); owner != nil && owner == primary || slot.Awaits == row.owner {
		t.slots.set(row.slot, next)
		return false, false
	}
	next.Epoch++
	next.Kind, next.Proposer = KindReport, c.Node
	next.Primary, next.ISR, next.Awaits, next.Lenders = ring.NoNode, nil, row.owner, nil
	if owner != nil {
		next.Primary, next.ISR = owner.Index, owner.soleISR()
		if !owner.Awaited || owner.ResetsOnDown() {
			next.Awaits = ""
		}
	}
	t.slots.set(row.slot, next)
	return true, !slot.Recovering() && slot.Primary != ring.NoNode
}

// stopAwaiting ends the wait for a node's report. With state none, the slots that waited for it belong to the node.
func (t *Txn) stopAwaiting(node *Node) {
	if listed := t.state.Nodes.At(node.Index); listed.Awaited {
		reported := *listed
		reported.Awaited = false
		t.nodes.set(node.Index, &reported)
		t.Result.Node = &reported
	}
	if t.info.HandsOver() {
		t.slots.endRecoveries()
		return
	}
	if t.state.Slots.recovering == 0 {
		return
	}
	for number, slot := range t.state.Slots.all() {
		if slot.Awaits == node.Registration.ID {
			slot.Epoch++
			slot.Primary, slot.ISR, slot.Awaits = node.Index, node.soleISR(), ""
			t.slots.set(number, slot)
		}
	}
}

// planAfterRecovery requests a plan if this command ended the recovery.
func (t *Txn) planAfterRecovery() {
	if t.before.InRecovery() && !t.state.InRecovery() {
		t.changes.AddPendingAside("recovered", "nothing is waited for any more")
	}
}

// InRecovery reports whether reports are still accepted: a slot recovers, or a node has not reported.
func (v View) InRecovery() bool { return v.Slots.recovering > 0 || v.Nodes.awaited > 0 }

// Recovering returns the number of slots that no node serves until stores have reported.
func (s *Slots) Recovering() int { return s.recovering }

// RecoveringFrom returns the number of slots that wait for the report of a node.
func (v View) RecoveringFrom(id api.NodeID) int {
	if v.info.HandsOver() && v.Nodes.Get(id).awaited() {
		return v.Slots.recovering
	}
	if v.Slots.recovering == 0 {
		return 0
	}
	waiting := 0
	for _, slot := range v.Slots.all() {
		waiting += countIf(slot.Awaits == id || slot.claimedBy(id))
	}
	return waiting
}

// Awaiting returns the nodes whose reports are awaited, in ascending order. Some may not be registered, but named by the
// reports of other nodes.
func (v View) Awaiting() []api.NodeID {
	var ids []api.NodeID
	for _, node := range v.Nodes.List() {
		if node.Awaited {
			ids = append(ids, node.Registration.ID)
		}
	}
	if v.Slots.recovering > 0 {
		for _, slot := range v.Slots.all() {
			if slot.Recovering() && slot.Awaits != allNodes {
				ids = append(ids, slot.Awaits)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// MayReport reports whether a node that is not down has yet to report. Planning should wait for it.
func (n *Nodes) MayReport() bool {
	return n.awaited > 0 && slices.ContainsFunc(n.byIndex, func(node *Node) bool {
		return node.awaited() && node.Status != api.NodeDown
	})
}

func (n *Node) awaited() bool { return n != nil && n.Awaited }

// notSeenSinceRestore reports whether a node that sends heartbeats has not registered since the state was restored.
func (n *Node) notSeenSinceRestore() bool { return n.Session == "" && !n.Static() }

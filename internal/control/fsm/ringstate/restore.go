package ringstate

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Restore takes the ring of a snapshot. The state has its new generation and the snapshot's settings already. With keepsPins, the
// cluster's own pins stay.
func (t *Txn) Restore(from View, keepsPins bool) {
	slots := t.state.Slots
	slots.want, slots.slotsIndex, slots.planIndex = from.Slots.want, t.info.Index, t.info.Index
	t.state.Nodes.adopt(from)
	t.slots.adopt(from)
	*t.state.Placement = *from.Placement
	if keepsPins {
		t.state.Placement.Pins = t.before.Placement.Pins
	}
}

// Rebuild leaves a ring without nodes, as the successor of a lost one. The state has its new generation and settings already. It takes
// the pins, because new nodes may have the old names. Homes have the indexes of nodes that are gone.
func (t *Txn) Rebuild(lost View) {
	kind := t.state.Nodes.kind
	if t.info.Level >= clusterinfo.RecoveryLevel {
		kind = lost.Nodes.kind
	}
	*t.state.Nodes = Nodes{kind: kind}
	t.state.Slots.slotsIndex, t.state.Slots.planIndex = t.info.Index, t.info.Index
	t.slots.clear()
	*t.state.Placement = Placement{Pins: lost.Placement.Pins}
}

// HasShapeOf reports whether two rings have the same numbers of slots and replicas.
func (s *Slots) HasShapeOf(other *Slots) bool {
	return s.Count() == other.Count() && s.want.Replicas == other.want.Replicas
}

// adopt copies the nodes of another state. None of them has a session, and those that send heartbeats have to
// report.
func (n *Nodes) adopt(from View) {
	*n = Nodes{byIndex: make([]*Node, len(from.Nodes.byIndex)), byID: from.Nodes.byID, removed: from.Nodes.removed, kind: from.Nodes.kind}
	for i, known := range from.Nodes.byIndex {
		if known == nil {
			continue
		}
		node := *known
		node.Held, node.Out, node.Awaited = false, false, !node.Static()
		node.CutOff = ""
		if !node.Static() {
			node.Session = ""
		}
		if node.ResetsOnDown() && node.Status == api.NodeDown && !from.info.HandsOver() {
			node.Awaited = false
		}
		n.byIndex[i] = &node
		n.awaited += countIf(node.Awaited)
	}
}

// adopt copies the slots of another state, and sets which of them wait for reports. In a managed cluster the
// replaced state counts too: a slot also waits for the replicas that it names, registered or not.
func (e *slotEditor) adopt(from View) {
	s, replaced, count := e.state, e.before, from.Slots.Count()
	s.Slots.reset(count)
	floor := api.EpochFloor(s.info.Generation)
	for number, slot := range from.Slots.all() {
		claim, known := from.Nodes.claimOf(slot), slot.knownEpoch()
		if s.info.HandsOver() && replaced.info.Cluster == from.info.Cluster && int(number) < replaced.Slots.Count() {
			claim, known = replaced.newerClaim(number, claim, known)
		}
		slot.Known = known
		slot.Epoch, slot.Kind, slot.Proposer, slot.Proposal = floor+1, KindReport, "", 0
		slot.WantedBy, slot.Reports = 0, nil
		if s.info.Level < clusterinfo.DiskFaultsLevel {
			slot.Former = nil
		}
		if s.info.HandsOver() {
			slot.Updated = s.info.Index
			slot = s.Nodes.awaitReports(slot, claim)
		} else {
			slot.Awaits = s.Nodes.awaitedOwner(slot)
		}
		s.Slots.set(number, slot)
		s.Slots.recovering += countIf(slot.Recovering())
	}
}

// awaitedOwner returns the node that has to report before the slot is served, with state none. It is "" if the owner
// resets, because its state may be lost anyway, or is static, because it cannot report.
func (n *Nodes) awaitedOwner(slot Slot) api.NodeID {
	owner := n.At(slot.Primary)
	if owner == nil {
		if owner = n.Get(slot.Awaits); owner == nil {
			return slot.Awaits
		}
	}
	if !owner.Awaited || owner.ResetsOnDown() {
		return ""
	}
	return owner.Registration.ID
}

// clear makes all slots such that no node has had them in this generation.
func (e *slotEditor) clear() {
	s := e.state
	count := 1 << s.info.Settings.SlotBits
	s.Slots.reset(count)
	s.Slots.want = wanttable.New(count, s.info.Settings.Replicas)
	slot := Slot{Epoch: api.EpochFloor(s.info.Generation) + 1, Primary: ring.NoNode, Kind: KindNone}
	if s.info.HandsOver() {
		slot.Updated = s.info.Index
	} else {
		s.Slots.tableIndex = s.info.Index
	}
	for number := range count {
		s.Slots.set(ring.Slot(number), slot)
	}
}

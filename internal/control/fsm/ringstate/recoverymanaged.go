package ringstate

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// In a managed cluster, a restored slot is not served until every registered node has reported, and every node in the
// slot's claim: the in-sync set with the highest epoch that is known. The reports of the claim alone are not enough. A
// primary may have proposed to add a replica and been marked as down before it learned that the proposal was accepted.
// Then it does not know that this replica was in sync, and may be primary since.

// allNodes is what a slot awaits as long as any registered node has not reported. It is not a valid node ID.
const allNodes api.NodeID = "*"

// claimOf returns a slot's in-sync set by node ID, the primary first. For a slot that recovers, it returns the claim.
func (n *Nodes) claimOf(slot Slot) []api.Replica {
	if slot.Recovering() {
		return slot.Claim
	}
	var claim []api.Replica
	for _, replica := range slot.ISR {
		claim = append(claim, api.Replica{Node: n.byIndex[replica.Node].Registration.ID, Store: replica.Store})
	}
	return claim
}

// Copies returns the stores that have all of a slot's state, as far as the state knows. Their nodes may be down, or not registered.
func (v View) Copies(number ring.Slot) []api.Replica { return v.Nodes.claimOf(v.Slots.At(number)) }

func (s Slot) claimedBy(id api.NodeID) bool {
	return slices.ContainsFunc(s.Claim, func(r api.Replica) bool { return r.Node == id })
}

// SlotsClaimedByNoneOf returns the slots that recover, and that only other nodes or earlier stores had in sync, in ascending order.
func (v View) SlotsClaimedByNoneOf(nodes []api.NodeID) (slots []ring.Slot) {
	isLeft := func(r api.Replica) bool {
		return slices.Contains(nodes, r.Node) && v.Nodes.Get(r.Node) != nil && v.Nodes.Get(r.Node).Registration.StoreID == r.Store
	}
	for number, slot := range v.Slots.all() {
		if slot.Recovering() && len(slot.Claim) > 0 && !slices.ContainsFunc(slot.Claim, isLeft) {
			slots = append(slots, number)
		}
	}
	return slots
}

// knownEpoch returns the epoch of the configuration that claimOf returns.
func (s Slot) knownEpoch() ring.Epoch {
	if s.Recovering() {
		return s.Known
	}
	return s.Epoch
}

// newerClaim returns the slot's in-sync set in this state if it has one with a higher epoch than known, else the given
// claim.
func (v View) newerClaim(number ring.Slot, claim []api.Replica, known ring.Epoch) ([]api.Replica, ring.Epoch) {
	slot := v.Slots.At(number)
	if own := v.Nodes.claimOf(slot); len(own) > 0 && slot.knownEpoch() > known {
		return own, slot.knownEpoch()
	}
	return claim, known
}

// awaitReports returns the slot with a new claim and the node that it waits for. The nodes of the state must be complete.
func (n *Nodes) awaitReports(slot Slot, claim []api.Replica) Slot {
	slot.Primary, slot.ISR, slot.Claim, slot.Awaits = ring.NoNode, nil, claim, ""
	if n.awaited > 0 {
		slot.Awaits = allNodes
		return slot
	}
	for _, replica := range claim {
		if n.Get(replica.Node) == nil {
			slot.Awaits = replica.Node
			return slot
		}
	}
	return slot
}

// ReportOfConfigs returns the report of a node that had adopted the given configurations, without what the state knows
// already and without configurations of this generation.
func (v View) ReportOfConfigs(node api.NodeID, session api.SessionID, version api.Version, configs []api.SlotConfig) Report {
	report := Report{Node: node, Session: session, Version: version}
	floor := api.EpochFloor(v.info.Generation)
	for _, config := range configs {
		if int(config.Slot) < v.Slots.Count() && config.Epoch > v.Slots.At(config.Slot).Known && config.Epoch <= floor && len(config.ISR) > 0 {
			config.Want = nil
			report.Configs = append(report.Configs, config)
		}
	}
	return report
}

func (c Report) checkConfigs(s View) error {
	if len(c.Configs) > s.Slots.Count() {
		return fmt.Errorf("%d configurations are more than there are slots", len(c.Configs))
	}
	for _, config := range c.Configs {
		switch {
		case int(config.Slot) >= s.Slots.Count():
			return fmt.Errorf("there is no slot %d", config.Slot)
		case config.Epoch > api.EpochFloor(s.info.Generation):
			return fmt.Errorf("epoch %d of slot %d belongs to this generation, not to an earlier one", config.Epoch, config.Slot)
		case len(config.ISR) == 0 || len(config.ISR) > isrMax || config.PrimaryReplica().Node == "":
			return fmt.Errorf("the in-sync set of slot %d has no primary, or more than %d members", config.Slot, isrMax)
		}
		for i, replica := range config.ISR {
			if err := replica.Node.Validate(); err != nil {
				return err
			}
			if slices.ContainsFunc(config.ISR[:i], func(r api.Replica) bool { return r.Node == replica.Node }) {
				return fmt.Errorf("slot %d has node %s twice", config.Slot, replica.Node)
			}
		}
	}
	return nil
}

// applyConfig makes a reported configuration the claim of its slot if the epoch is higher than the known one. It
// returns whether the claim changed, and whether the slot has been served since the restore.
func (c Report) applyConfig(t *Txn, reported api.SlotConfig) (changed, served bool) {
	slot := t.state.Slots.At(reported.Slot)
	if reported.Epoch <= slot.Known {
		return false, false
	}
	claim := []api.Replica{reported.PrimaryReplica()}
	for _, replica := range reported.ISR {
		if replica != claim[0] {
			claim = append(claim, replica)
		}
	}
	previous := t.state.Nodes.claimOf(slot)
	slot.Known = reported.Epoch
	if slices.Equal(claim, previous) {
		t.slots.set(reported.Slot, slot)
		return false, false
	}
	served = !slot.Recovering() && slot.Primary != ring.NoNode
	slot.Epoch++
	slot.Kind, slot.Proposer = KindReport, c.Node
	t.slots.set(reported.Slot, t.state.Nodes.awaitReports(slot, claim))
	t.slots.endSlotRecovery(reported.Slot)
	return true, served
}

// endSlotRecovery makes the claim of a slot its in-sync set if the slot no longer has to wait for a node. If the primary
// is not up, another replica takes over. A slot without a claim becomes unassigned.
func (e *slotEditor) endSlotRecovery(number ring.Slot) {
	was := e.state.Slots.At(number)
	if !was.Recovering() && len(was.Claim) == 0 {
		return
	}
	slot := e.state.Nodes.awaitReports(was, was.Claim)
	switch {
	case slot.Recovering() && slot.Awaits == was.Awaits:
		return
	case slot.Recovering() || len(slot.Claim) == 0:
		e.set(number, slot)
		return
	}
	config := ownership.Config[Replica]{Epoch: slot.Epoch + 1}
	for _, replica := range slot.Claim {
		config.ISR = append(config.ISR, Replica{Node: e.state.Nodes.Get(replica.Node).Index, Store: replica.Store})
	}
	config.Primary = config.ISR[0]
	if next, outcome := ownership.Failover(config, e.state.Nodes.up, e.state.preferredPrimary(number)); outcome == ownership.Moved {
		config = next
	}
	slot.Claim = nil
	e.set(number, slot.with(config, KindReport, slot.Proposer))
}

// dropClaimant removes a node that will not report from the claim of a slot, and reports whether the claim is empty then.
// Other nodes may still report a newer one.
func (e *slotEditor) dropClaimant(number ring.Slot, id api.NodeID) (lost bool) {
	slot := e.state.Slots.At(number)
	slot.Claim = slices.DeleteFunc(slices.Clone(slot.Claim), func(r api.Replica) bool { return r.Node == id })
	if len(slot.Claim) > 0 || e.state.Nodes.awaited > 0 {
		e.set(number, e.state.Nodes.awaitReports(slot, slot.Claim))
		e.endSlotRecovery(number)
		return len(slot.Claim) == 0
	}
	e.set(number, slot.unassigned())
	return true
}

// endRecoveriesFor updates the slots that waited for a node that was not registered until this command.
func (t *Txn) endRecoveriesFor(id api.NodeID) {
	if !t.info.HandsOver() || !t.Result.Created || t.state.Slots.recovering == 0 {
		return
	}
	for number, slot := range t.state.Slots.all() {
		if slot.Awaits == id {
			t.slots.endSlotRecovery(number)
		}
	}
}

// endRecoveries ends the recovery of every slot that can, once all registered nodes have reported.
func (e *slotEditor) endRecoveries() {
	if e.state.Slots.recovering == 0 || e.state.Nodes.awaited > 0 {
		return
	}
	for i := range e.state.Slots.Count() {
		e.endSlotRecovery(ring.Slot(i))
	}
}

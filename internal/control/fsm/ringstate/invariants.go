package ringstate

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Check returns an error for the first invariant that does not hold.
//
//  1. Nodes: byID is sorted and has exactly the registered nodes. Each node is stored at its own index.
//  2. Slots: an unassigned slot has no in-sync set. Otherwise the in-sync set has registered nodes, each once, and the
//     primary comes first. In managed clusters no slot has a primary that is down while another replica is up. Only a cluster that lends
//     has lenders, and no slot is lent to its lender.
//  3. Wanted replicas: nodes that are or were registered, each once, without gaps. In managed clusters all are registered.
//  4. Progress: a running change has as many slots left as there are slots whose wanted replicas it set last and that do not have them yet.
//  5. Recovery: a slot that recovers awaits a node that has yet to report or is not registered. Epochs are those of the
//     generation. In managed clusters a slot awaits allNodes while any registered node has yet to report, else a node in
//     its claim that is not registered. Only slots that recover have a claim.
//  6. Placement: pins are sorted, and pins and homes are of slots that exist.
func (v View) Check() error {
	for _, check := range []func() error{v.Nodes.check, v.checkSlots, v.checkWants, v.checkProgress, v.checkRecovery} {
		if err := check(); err != nil {
			return err
		}
	}
	return v.Placement.check(v)
}

func (v View) checkSlots() error {
	if v.Slots.Index() > v.info.Index || v.Slots.planIndex > v.info.Index {
		return fmt.Errorf("slots changed at %d and plans at %d, the log is at %d", v.Slots.Index(), v.Slots.planIndex, v.info.Index)
	}
	for number, slot := range v.Slots.all() {
		if slot.Updated > v.Slots.slotsIndex {
			return fmt.Errorf("slot %d changed at %d, the last one at %d", number, slot.Updated, v.Slots.slotsIndex)
		}
		if len(slot.Lenders) > 0 && (!v.info.Lends() || slices.Contains(slot.Lenders, v.Nodes.At(slot.Primary).ID())) {
			return fmt.Errorf("slot %d with primary %d cannot have the lenders %v", number, slot.Primary, slot.Lenders)
		}
		if slot.Primary == ring.NoNode && len(slot.ISR) == 0 {
			continue
		}
		if len(slot.ISR) == 0 || len(slot.ISR) > isrMax || slot.ISR[0].Node != slot.Primary {
			return fmt.Errorf("slot %d with primary %d has the in-sync set %v", number, slot.Primary, slot.ISR)
		}
		for i, replica := range slot.ISR {
			twice := slices.ContainsFunc(slot.ISR[:i], func(r Replica) bool { return r.Node == replica.Node })
			if twice || v.Nodes.At(replica.Node) == nil {
				return fmt.Errorf("slot %d has node %d in sync, which is there twice or not registered", number, replica.Node)
			}
		}
		if v.info.HandsOver() && !slot.Recovering() && !v.Nodes.up(slot.ISR[0]) && slices.ContainsFunc(slot.ISR, v.Nodes.up) {
			return fmt.Errorf("slot %d has a primary that is down, although one of %v is up", number, slot.ISR)
		}
	}
	return nil
}

func (v View) checkWants() error {
	for i := range v.Slots.Count() {
		row := v.Slots.want.Row(ring.Slot(i))
		gap := false
		for j, index := range row {
			if index == ring.NoNode {
				gap = true
				continue
			}
			known := int(index) < len(v.Slots.want.Names) && v.Slots.want.Names[index] != ""
			if known && v.info.HandsOver() {
				known = v.Nodes.At(index) != nil && v.Nodes.byIndex[index].Registration.ID == v.Slots.want.Names[index]
			}
			if gap || slices.Contains(row[:j], index) || !known {
				return fmt.Errorf("slot %d wants %v", i, row)
			}
		}
	}
	return nil
}

func (v View) checkRecovery() error {
	if v.info.Generation == 0 || v.info.Generation > api.GenerationMax {
		return fmt.Errorf("generation %d is not possible", v.info.Generation)
	}
	recovering, awaited := 0, 0
	for _, node := range v.Nodes.byIndex {
		awaited += countIf(node.awaited())
	}
	floor := api.EpochFloor(v.info.Generation)
	for number, slot := range v.Slots.all() {
		recovering += countIf(slot.Recovering())
		if floor > 0 && slot.Epoch <= floor || slot.Known > floor {
			return fmt.Errorf("slot %d has epoch %d, based on %d, in generation %d", number, slot.Epoch, slot.Known, v.info.Generation)
		}
		if err := v.checkAwaits(number, slot); err != nil {
			return err
		}
	}
	if recovering != v.Slots.recovering || awaited != v.Nodes.awaited {
		return fmt.Errorf("%d slots recover and %d nodes are awaited, counted as %d and %d", recovering, awaited, v.Slots.recovering, v.Nodes.awaited)
	}
	return nil
}

func (v View) checkAwaits(number ring.Slot, slot Slot) error {
	if !slot.Recovering() {
		if len(slot.Claim) > 0 {
			return fmt.Errorf("slot %d has a claim and does not recover", number)
		}
		return nil
	}
	all := slot.Awaits == allNodes
	if all && (!v.info.HandsOver() || v.Nodes.awaited == 0) {
		return fmt.Errorf("slot %d awaits all nodes, but none has to report", number)
	}
	node, primary := v.Nodes.Get(slot.Awaits), v.Nodes.At(slot.Primary)
	if v.info.HandsOver() && !all && (!slot.claimedBy(slot.Awaits) || node != nil) {
		return fmt.Errorf("slot %d awaits node %s, which is registered or not in its claim", number, slot.Awaits)
	}
	if node != nil && !node.Awaited || primary != nil && primary != node {
		return fmt.Errorf("slot %d awaits node %s, which does not have to report or is not its primary", number, slot.Awaits)
	}
	return nil
}

package fsm

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Check returns an error for the first invariant that does not hold. The tests call it after every command.
//
//  1. Nodes: byID is sorted and has exactly the registered nodes. Each node is stored at its own index.
//  2. Slots: an unassigned slot has no in-sync set. Otherwise the in-sync set has registered nodes, each once, and the
//     primary comes first. In managed clusters no slot has a primary that is down while another replica is up. Only a cluster that lends
//     has lenders, and no slot is lent to its lender.
//  3. Wanted replicas: nodes that are or were registered, each once, without gaps. In managed clusters all are registered.
//  4. Changes: IDs rise up to the newest, below api.HistoryLevel without gaps. Pending changes have that status. A running change has as many slots
//     left as there are slots whose wanted replicas it set last and that do not have them yet.
//  5. Versions: numbers have no gaps up to the present one. Each version that is kept can be rebuilt.
//  6. Members: no ID and no name twice, and no name requested twice.
//  7. Recovery: a slot that recovers awaits a node that has yet to report or is not registered. Epochs are those of the
//     generation. In managed clusters a slot awaits allNodes while any registered node has yet to report, else a node in
//     its claim that is not registered. Only slots that recover have a claim.
//  8. Parts: each checks its own.
func (s *State) Check() error {
	if s.Cluster == "" {
		return nil
	}
	for _, check := range []func() error{
		s.nodes.check, s.checkSlots, s.checkWants, s.checkChanges, s.checkProgress, s.checkVersions, s.checkMembers, s.checkRecovery,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	for p := range s.parts.all() {
		if err := p.check(s); err != nil {
			return err
		}
	}
	return nil
}

func (s *State) checkSlots() error {
	if s.SlotsIndex() > s.Index || s.planIndex > s.Index {
		return fmt.Errorf("slots changed at %d and plans at %d, the log is at %d", s.SlotsIndex(), s.planIndex, s.Index)
	}
	for number, slot := range s.slots.all() {
		if slot.Updated > s.slotsIndex {
			return fmt.Errorf("slot %d changed at %d, the last one at %d", number, slot.Updated, s.slotsIndex)
		}
		if len(slot.Lenders) > 0 && (!s.Lends() || slices.Contains(slot.Lenders, s.NodeAt(slot.Primary).id())) {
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
			if twice || s.NodeAt(replica.Node) == nil {
				return fmt.Errorf("slot %d has node %d in sync, which is there twice or not registered", number, replica.Node)
			}
		}
		if s.HandsOver() && !slot.Recovering() && !s.nodes.up(slot.ISR[0]) && slices.ContainsFunc(slot.ISR, s.nodes.up) {
			return fmt.Errorf("slot %d has a primary that is down, although one of %v is up", number, slot.ISR)
		}
	}
	return nil
}

func (s *State) checkWants() error {
	for i := range s.slots.count() {
		row := s.want.row(ring.Slot(i))
		gap := false
		for j, index := range row {
			if index == ring.NoNode {
				gap = true
				continue
			}
			known := int(index) < len(s.want.names) && s.want.names[index] != ""
			if known && s.HandsOver() {
				known = s.NodeAt(index) != nil && s.nodes.byIndex[index].Registration.ID == s.want.names[index]
			}
			if gap || slices.Contains(row[:j], index) || !known {
				return fmt.Errorf("slot %d wants %v", i, row)
			}
		}
	}
	return nil
}

func (s *State) checkVersions() error {
	for i, record := range s.versions.records.items {
		if want := s.Number - uint64(len(s.versions.records.items)-1-i); record.Number != want {
			return fmt.Errorf("version %d is stored in the place of %d", record.Number, want)
		}
	}
	oldest, problem := s.At(s.OldestVersion().Number)
	if problem != nil {
		return problem
	}
	return oldest.Table.Validate()
}

func (s *State) checkRecovery() error {
	if s.Generation == 0 || s.Generation > api.GenerationMax {
		return fmt.Errorf("generation %d is not possible", s.Generation)
	}
	recovering, awaited := 0, 0
	for _, node := range s.nodes.byIndex {
		awaited += countIf(node.awaited())
	}
	floor := api.EpochFloor(s.Generation)
	for number, slot := range s.slots.all() {
		recovering += countIf(slot.Recovering())
		if floor > 0 && slot.Epoch <= floor || slot.Known > floor {
			return fmt.Errorf("slot %d has epoch %d, based on %d, in generation %d", number, slot.Epoch, slot.Known, s.Generation)
		}
		if err := s.checkAwaits(number, slot); err != nil {
			return err
		}
	}
	if recovering != s.recovering || awaited != s.nodes.awaited {
		return fmt.Errorf("%d slots recover and %d nodes are awaited, counted as %d and %d", recovering, awaited, s.recovering, s.nodes.awaited)
	}
	return nil
}

func (s *State) checkAwaits(number ring.Slot, slot Slot) error {
	if !slot.Recovering() {
		if len(slot.Claim) > 0 {
			return fmt.Errorf("slot %d has a claim and does not recover", number)
		}
		return nil
	}
	all := slot.Awaits == allNodes
	if all && (!s.HandsOver() || s.nodes.awaited == 0) {
		return fmt.Errorf("slot %d awaits all nodes, but none has to report", number)
	}
	node, primary := s.Node(slot.Awaits), s.NodeAt(slot.Primary)
	if s.HandsOver() && !all && (!slot.claimedBy(slot.Awaits) || node != nil) {
		return fmt.Errorf("slot %d awaits node %s, which is registered or not in its claim", number, slot.Awaits)
	}
	if node != nil && !node.Awaited || primary != nil && primary != node {
		return fmt.Errorf("slot %d awaits node %s, which does not have to report or is not its primary", number, slot.Awaits)
	}
	return nil
}

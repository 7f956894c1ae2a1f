package planner

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// fieldRoom is the field of a PlanProblem about a disk.
const fieldRoom = "room"

// CheckDrain refuses to drain a node if the plan would give another node more than its disk has room for. loads may be nil.
func CheckDrain(state *fsm.State, id api.NodeID, loads *balance.Loads) *api.Problem {
	if !knowsDisks(state, loads) {
		return nil
	}
	proposal, _ := propose(state, api.PlanRequest{Drain: []api.NodeID{id}}, 0, nil, loads) // the command has the other refusals too
	for _, blocked := range proposal.Plan.Blocked {
		if blocked.Field == fieldRoom {
			return api.NewProblem(blocked.Code, "%s", blocked.Detail).WithNext("%s", blocked.Next)
		}
	}
	return nil
}

func knowsDisks(state *fsm.State, loads *balance.Loads) bool {
	return state.HandsOver() && loads != nil && len(loads.Disks) > 0 && len(loads.Slots) == state.Slots.Count()
}

// checkRoom spares filling disks. It blocks a drain, move or pin that still gives a node more than its disk has room for.
func (r *planRequest) checkRoom(l *layout, ask api.PlanRequest, done ringstate.Edits, loads *balance.Loads) {
	asked := make(map[ring.Slot]bool)
	for _, move := range ask.Move {
		asked[move.Slot] = true
	}
	for _, pin := range l.state.Placement.Pins {
		asked[pin.Slot] = asked[pin.Slot] || slices.Contains(done.Pin, pin.Pin)
	}
	disks := l.spareDisks(r.state, loads, asked)
	if len(done.Drain)+len(done.Pin)+len(ask.Move) == 0 {
		return
	}
	for _, node := range l.state.Nodes.List() {
		if id, disk := node.Registration.ID, disks[node.Index]; disk != nil && disk.gains && disk.excess(0) > 0 && disk.IsKnown {
			r.block(fieldRoom, id, api.NewProblem(api.CodeConflict, "node %s would need %.1f MB more on its disk, and has room for %.1f MB",
				id, disk.need/1e6, float64(disk.Room)/1e6).WithNext("free space on %s, or add a node", id))
		}
	}
}

// plannedDisk is the disk of a node during a plan. Replicas that leave still count: the node deletes them only after their move.
type plannedDisk struct {
	balance.Disk
	held, need float64 // bytes of the replicas that the node has in sync, and of those that it is to get
	gains      bool    // this plan gives it a replica
}

// excess returns how many bytes the disk would lack with so many more. It is negative if room is left.
func (d *plannedDisk) excess(more float64) float64 { return d.need + more - float64(d.Room) }

func (d *plannedDisk) takes(more float64) bool {
	return !d.IsKnown || d.Holds(d.held+d.need+more) && d.excess(more) <= 0
}

// newReplica is a place of a slot's row that a plan gives to a node without the slot's state.
type newReplica struct {
	slot  ring.Slot
	place int
	bytes float64
	rank  int // 2: an operator asks for this node; 1: a pin does
}

// spareDisks changes a plan so that no new replica makes a disk filling, as far as other nodes can have the replica. before is the state
// without the plan's edits. The slots in asked keep their planned primaries. It returns the disks, or nil if none is known.
func (l *layout) spareDisks(before *fsm.State, loads *balance.Loads, asked map[ring.Slot]bool) map[ring.NodeIndex]*plannedDisk {
	if !knowsDisks(before, loads) {
		return nil
	}
	disks, replicas := l.countDisks(before, loads)
	pinned := pinnedSlots(l.state)
	for i, replica := range replicas {
		if replica.place == 0 && asked[replica.slot] {
			replicas[i].rank = 2
		} else if replica.place == 0 && pinned[replica.slot] != "" {
			replicas[i].rank = 1
		}
	}
	slices.SortStableFunc(replicas, func(a, b newReplica) int { return cmp.Or(b.rank-a.rank, cmp.Compare(b.bytes, a.bytes)) })
	for _, replica := range replicas {
		row, even := l.row(l.want, replica.slot), l.row(l.even, replica.slot)
		planned, holders := disks[row[replica.place]], holdersUp(before, replica.slot)
		if replica.rank == 0 && !planned.takes(replica.bytes) || replica.rank == 1 && planned.IsKnown && planned.excess(replica.bytes) > 0 {
			to := l.nodeWithRoom(replica, holders, disks)
			if slices.Equal(row, even) {
				even[replica.place] = to // it is no exception: the next plan tries again
			}
			row[replica.place] = to
		}
		if to := row[replica.place]; !slices.Contains(holders, to) {
			disks[to].need, disks[to].gains = disks[to].need+replica.bytes, true
		}
	}
	return disks
}

// countDisks returns the disks with all replicas except the new ones, and those.
func (l *layout) countDisks(before *fsm.State, loads *balance.Loads) (disks map[ring.NodeIndex]*plannedDisk, replicas []newReplica) {
	disks = make(map[ring.NodeIndex]*plannedDisk)
	for _, node := range slices.Concat(before.Nodes.List(), l.state.Nodes.List()) {
		disks[node.Index] = &plannedDisk{Disk: loads.Disks[node.Registration.ID]}
	}
	perByte := diskPerByte(before, loads)
	for number, load := range loads.Slots {
		slot, bytes := ring.Slot(number), max(1, float64(load.Bytes)*perByte) // a full disk takes no empty slot either
		holders := holdersUp(before, slot)
		for _, index := range holders {
			disks[index].held += bytes
		}
		for place, index := range l.row(l.want, slot) {
			switch {
			case disks[index] == nil || slices.Contains(holders, index):
			case slices.Contains(before.Slots.Wanted(slot), index):
				disks[index].need += bytes
			default:
				replicas = append(replicas, newReplica{slot: slot, place: place, bytes: bytes})
			}
		}
	}
	return disks, replicas
}

// diskPerByte returns what a byte of a slot takes on a disk. It is more than one if the service has files of its own.
func diskPerByte(state *fsm.State, loads *balance.Loads) float64 {
	var used, stored float64
	for _, disk := range loads.Disks {
		used += float64(disk.Used)
	}
	for slot, load := range loads.Slots {
		stored += float64(load.Bytes) * float64(len(state.Slots.At(ring.Slot(slot)).ISR))
	}
	if stored == 0 {
		return 1
	}
	return max(1, used/stored)
}

// nodeWithRoom returns a holder that can keep a replica. If there is none, it returns the node with the most room left, which may be the
// planned one. The slot keeps as many zones as it has now, or as the plan gives it.
func (l *layout) nodeWithRoom(replica newReplica, holders []ring.NodeIndex, disks map[ring.NodeIndex]*plannedDisk) ring.NodeIndex {
	row := slices.Clone(l.row(l.want, replica.slot))
	best, zones := row[replica.place], balance.Zones(row, l.zoneOf)
	if len(holders) >= len(row) {
		zones = min(zones, balance.Zones(holders, l.zoneOf))
	}
	for _, node := range l.state.Nodes.List() {
		isKept := l.isKept(node.Index) && replica.place == 0
		if !l.usable[node.Index] || !node.Schedulable() || isKept || slices.Contains(l.row(l.want, replica.slot), node.Index) {
			continue
		}
		switch row[replica.place] = node.Index; {
		case balance.Zones(row, l.zoneOf) < zones:
		case slices.Contains(holders, node.Index):
			return node.Index
		case disks[node.Index].IsKnown && disks[node.Index].excess(0) < disks[best].excess(0):
			best = node.Index
		}
	}
	return best
}

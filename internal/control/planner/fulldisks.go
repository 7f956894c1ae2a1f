package planner

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// fullDiskDelay is how long a disk must be nearly full before its node is drained, and have room before the node gets slots again. A
// large temporary file moves no slots.
const fullDiskDelay = 10 * time.Second

// Disk is what a node has recently said about its disks.
type Disk struct {
	IsFull     bool
	Since      time.Time // when IsFull last changed
	Room, Used uint64    // bytes, see api.StoreReport
}

// ForFullDisks returns a command that drains a node whose disk is nearly full, if the other nodes have room for its slots. Or it returns
// one that ends such a drain, if the node has room for its share of all slots. found is false if there is neither.
func ForFullDisks(state *fsm.State, disks map[api.NodeID]Disk, now time.Time) (command ringstate.Drain, found bool) {
	if state.Settings.State != api.StateManaged {
		return command, false
	}
	space := sumUp(state, disks)
	for _, node := range state.Nodes.List() {
		disk, known := disks[node.Registration.ID]
		if !known || now.Sub(disk.Since) < fullDiskDelay || node.Maintained(now) {
			continue
		}
		switch {
		case disk.IsFull && !node.Draining && space.canDoWithout(state, disk):
			return ringstate.Drain{Node: node.Registration.ID, On: true, DiskFull: true}, true
		case !disk.IsFull && node.DiskFull && node.Status == api.NodeUp && fits(space.lackedBy(state, node, disk), float64(disk.Room)):
			return ringstate.Drain{Node: node.Registration.ID, DiskFull: true}, true
		}
	}
	return command, false
}

// canDoWithout reports whether the nodes with room can take over from a full one. With the default numbers, each of three nodes has every
// slot, so one full disk would stop all writes. The other two need no room then, and still keep each write on two disks.
func (s diskSums) canDoWithout(state *fsm.State, full Disk) bool {
	is := state.Settings
	if s.nodes >= is.Replicas {
		return fits(float64(full.Used)+s.moving, s.room)
	}
	othersHaveAll := s.kept == is.Replicas
	return is.AutoReplicas && othersHaveAll && s.nodes >= max(api.InSyncSafe, is.MinInSync)
}

// lackedBy returns how many more bytes a drained node would store with its share.
func (s diskSums) lackedBy(state *fsm.State, node *ringstate.Node, disk Disk) float64 {
	own, weight := float64(disk.Used), float64(node.Registration.Weight)
	if s.kept < state.Settings.Replicas { // it would get every slot
		return s.largest - own
	}
	return s.used*weight/(s.weight+weight) - own
}

// fits reports whether so many bytes fit into the room, with a quarter to spare. Otherwise slots would fill the disks that they move to.
func fits(bytes, room float64) bool { return bytes*1.25 <= room }

// diskSums sum up the reports of nodes. Sizes are in bytes.
type diskSums struct {
	used   float64 // by all nodes
	moving float64 // used by nodes that are being drained

	// Of the nodes that are not drained:
	kept    int
	largest float64 // the most that one of them uses

	// Of the nodes that can take slots, and have room:
	nodes        int
	room, weight float64
}

func sumUp(state *fsm.State, disks map[api.NodeID]Disk) (sums diskSums) {
	for _, node := range state.Nodes.List() {
		disk, known := disks[node.Registration.ID]
		sums.used += float64(disk.Used)
		if node.Draining {
			sums.moving += float64(disk.Used)
		} else {
			sums.kept++
			sums.largest = max(sums.largest, float64(disk.Used))
		}
		if known && !disk.IsFull && node.Schedulable() {
			sums.nodes++
			sums.room += float64(disk.Room)
			sums.weight += float64(node.Registration.Weight)
		}
	}
	return sums
}

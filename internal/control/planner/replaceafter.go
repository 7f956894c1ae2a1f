package planner

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// ReplaceTimes says how long a node must be down before other nodes take its places.
type ReplaceTimes struct {
	Any time.Duration
	// Moving is the time for places of slots whose move waits for the node.
	Moving time.Duration
	// LastCopy is the time for a node that misses slots of which only one copy is left, if other nodes could copy them. 0:
	// the same as Any.
	LastCopy time.Duration
}

// NodesToReplace returns commands for nodes that have been down for so long that other nodes take their places, up to a limit. Nodes in
// maintenance are expected back. In a managed cluster, draining nodes lose their slots anyway. In mode none, only lenders are replaced.
func NodesToReplace(state *fsm.State, times ReplaceTimes, now time.Time, limit int) (outs []ringstate.MarkOut) {
	var urgent map[ring.NodeIndex]bool
	for _, node := range state.Nodes.List() {
		if node.Status != api.NodeDown || node.Out || node.Maintenance > now.UnixMilli() || len(outs) == limit {
			continue
		}
		if isReplaceable := state.HandsOver() && !node.Draining || state.Ring().CanLend(node); !isReplaceable {
			continue
		}
		down := now.Sub(time.UnixMilli(node.Since))
		if down < times.Any && times.LastCopy > 0 && down >= times.LastCopy && urgent == nil {
			urgent = missLastCopies(state)
		}
		if down >= times.Any || urgent[node.Index] && down >= times.LastCopy {
			outs = append(outs, ringstate.MarkOut{Node: node.Registration.ID, Session: node.Session})
		}
	}
	return outs
}

// missLastCopies returns the nodes that are down and should have slots of which only one copy is left. It returns none if no
// other node could copy these slots.
func missLastCopies(state *fsm.State) map[ring.NodeIndex]bool {
	missing := make(map[ring.NodeIndex]bool)
	if state.Settings.Replicas == 1 || countSchedulable(state) < 2 {
		return missing
	}
	for number := range state.Slots.Count() {
		if state.Ring().CopiesUp(ring.Slot(number)) != 1 {
			continue
		}
		for _, index := range state.Slots.Wanted(ring.Slot(number)) {
			if node := state.Nodes.At(index); node != nil && node.Status == api.NodeDown {
				missing[index] = true
			}
		}
	}
	return missing
}

// countSchedulable returns the number of nodes that may be given slots.
func countSchedulable(state *fsm.State) (count int) {
	for _, node := range state.Nodes.List() {
		if node.Schedulable() {
			count++
		}
	}
	return count
}

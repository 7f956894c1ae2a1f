package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// loadsByNode adds up the slots of a table.
func loadsByNode(table *ring.Table, loads *balance.Loads) map[api.NodeID]api.NodeLoad {
	sums := make([]api.NodeLoad, len(table.Nodes))
	for number, slot := range loads.Slots[:min(len(loads.Slots), len(table.Epochs))] {
		for place, index := range table.ReplicasOf(ring.Slot(number)) {
			if int(index) >= len(sums) {
				continue
			}
			sum := &sums[index]
			if sum.Bytes += slot.Bytes; place == 0 {
				sum.Rate, sum.Busy, sum.Load = sum.Rate+slot.Rate, sum.Busy+slot.Busy, sum.Load+slot.Load
			}
		}
	}
	byID := make(map[api.NodeID]api.NodeLoad, len(sums))
	for index, sum := range sums {
		sum.ID = table.Nodes[index].ID
		byID[sum.ID] = sum
	}
	return byID
}

// addLoads adds to a plan what it does to the load and the bytes of each node, if any were reported.
func addLoads(plan *api.RingPlan, was, is *ring.Table, loads *balance.Loads) {
	if loads == nil || len(loads.Nodes) == 0 {
		return
	}
	before, after := loadsByNode(was, loads), loadsByNode(is, loads)
	for i, node := range plan.Nodes {
		from, to := before[node.ID], after[node.ID]
		plan.Nodes[i].Load = &api.PlanLoad{Before: from.Load, After: to.Load, BytesBefore: from.Bytes, BytesAfter: to.Bytes}
	}
}

// CopiedBytes adds up the sizes of the replicas that nodes copy. It reports false unless the primaries have reported the sizes of their
// slots. loads may be nil.
func CopiedBytes(diff api.RingDiff, loads *balance.Loads) (total uint64, isKnown bool) {
	if loads == nil || !slices.ContainsFunc(loads.Slots, func(slot balance.SlotLoad) bool { return slot.Bytes > 0 }) {
		return 0, false
	}
	for _, slot := range diff.Slots {
		if len(slot.Before.Replicas) == 0 {
			continue
		}
		if _, hasReported := loads.Nodes[slot.Before.Replicas[0]]; !hasReported || int(slot.Slot) >= len(loads.Slots) {
			return 0, false
		}
		total += uint64(CountNew(slot)) * loads.Slots[slot.Slot].Bytes
	}
	return total, true
}

// DescribeLoad returns the load of each node once all moves have ended, and the busiest slots.
func DescribeLoad(state *fsm.State, loads *balance.Loads, now time.Time) api.ClusterLoad {
	table := settled(state)
	described := describeNodes(state, loads, loadsByNode(table, loads), now)
	described.Measured, described.Rate, described.Slots = api.Duration(loads.Measured.Round(time.Second)), loads.Rate, busiestSlots(table, loads)
	return described
}

// NeedsTraffic reports whether only the proxies know the load. Unchanged servers report none, and a cache also serves the slots of others.
func NeedsTraffic(state *fsm.State, loads *balance.Loads) bool {
	isSilent := func(node *ringstate.Node) bool {
		_, reports := loads.Nodes[node.Registration.ID]
		return !reports && node.Status != api.NodeDown
	}
	return !state.HandsOver() && (state.Settings.Cache || slices.ContainsFunc(state.Nodes.List(), isSilent))
}

// DescribeTraffic is DescribeLoad with the requests that the proxies have counted.
func DescribeTraffic(state *fsm.State, loads *balance.Loads, traffic *api.Traffic, now time.Time) api.ClusterLoad {
	sums := loadsByNode(settled(state), loads)
	for _, node := range traffic.Nodes {
		sums[node.ID] = api.NodeLoad{ID: node.ID, Rate: node.Rate, Load: node.Rate, Bytes: sums[node.ID].Bytes}
	}
	described := describeNodes(state, loads, sums, now)
	described.Measured = api.Duration(time.Duration(traffic.Measured).Round(time.Second))
	described.Rate, described.ByProxies, described.Slots = traffic.Rate, true, []api.SlotLoad{}
	for _, slot := range traffic.Slots {
		described.Slots = append(described.Slots, api.SlotLoad{Slot: slot.Slot, Node: slot.Node, Rate: slot.Rate, Load: slot.Rate})
	}
	return described
}

// describeNodes compares the load of each node with its share.
func describeNodes(state *fsm.State, loads *balance.Loads, sums map[api.NodeID]api.NodeLoad, now time.Time) api.ClusterLoad {
	described := api.ClusterLoad{Balance: cmp.Or(state.Settings.Balance, api.BalanceCount), Resting: Resting(state, loads, now), Nodes: []api.NodeLoad{}}
	table, kept, placed := current(state), state.Placement.KeptNodes(), make(map[ring.NodeIndex]int)
	for slot, home := range state.Ring().Homes() {
		placed[table.Primary(slot)]++
		placed[home[0]]--
	}
	var shared, weights float64
	for _, node := range state.Nodes.List() {
		if sharesLoad(node, kept) {
			shared, weights = shared+sums[node.Registration.ID].Load, weights+float64(node.Registration.Weight)
		}
	}
	for _, node := range state.Nodes.List() {
		id := node.Registration.ID
		sum, reporter := sums[id], loads.Nodes[id]
		if sum.Placed, sum.Alone = placed[node.Index], kept[id]; sharesLoad(node, kept) {
			sum.Share = shared * float64(node.Registration.Weight) / weights
		}
		if disk := loads.Disks[id]; disk.IsKnown {
			sum.FreeDisk = &disk.Room
		}
		if reporter.Memory > 0 {
			sum.FreeMemory = &reporter.FreeMemory
		}
		described.Nodes = append(described.Nodes, sum)
	}
	return described
}

func busiestSlots(table *ring.Table, loads *balance.Loads) []api.SlotLoad {
	slots := []api.SlotLoad{}
	for number, slot := range loads.Slots[:min(len(loads.Slots), len(table.Epochs))] {
		if slot.Load > 0 {
			node, _ := table.Node(table.Primary(ring.Slot(number)))
			slots = append(slots, api.SlotLoad{
				Slot: api.Slot(number), Node: node.ID, Rate: slot.Rate, Busy: slot.Busy, Load: slot.Load, Bytes: slot.Bytes,
			})
		}
	}
	slices.SortStableFunc(slots, func(a, b api.SlotLoad) int { return cmp.Compare(b.Load, a.Load) })
	return slots[:min(len(slots), api.LoadBusiestMax)]
}

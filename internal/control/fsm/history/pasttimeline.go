package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Timeline returns how many slots each node has served from one time to another. A zero time stands for the beginning of the history, or
// for the present.
func (p *Past) Timeline(since, until, now time.Time) (api.RingTimeline, *api.Problem) {
	timeline := api.RingTimeline{Since: since, Until: until, HistoryReach: p.Reach()}
	if problem := p.checkNotFuture(since, now); problem != nil {
		return timeline, problem.InField("since")
	}
	first, last := max(since.UnixMilli(), timeline.Begins.UnixMilli()), p.present(now).UnixMilli()
	if !until.IsZero() {
		last = min(last, until.UnixMilli())
	}
	if last < first {
		return timeline, p.gone(formatTime(until)).InField("until")
	}
	times := evenTimes(first, last)
	timeline.Slots, timeline.Unserved = make([]int, len(times)), make([]int, len(times))
	served := make(map[api.NodeID][]int)
	for i, table := range p.ledger().Moves.AtTimes(times) {
		at := time.UnixMilli(times[i]).UTC()
		timeline.Times = append(timeline.Times, at)
		if !timeline.Has(at) {
			continue
		}
		timeline.Slots[i], timeline.Unserved[i] = table.Bits.Slots(), table.Bits.Slots()
		for id, slots := range servedSlots(table) {
			if served[id] == nil {
				served[id] = make([]int, len(times))
			}
			served[id][i] = slots
			timeline.Unserved[i] -= slots
		}
	}
	timeline.Nodes = largestNodes(served)
	return timeline, nil
}

// evenTimes returns evenly spaced times from first to last, each once.
func evenTimes(first, last int64) []int64 {
	times := make([]int64, api.TimelineTimes)
	for i := range times {
		times[i] = first + (last-first)*int64(i)/(api.TimelineTimes-1)
	}
	return slices.Compact(times)
}

// servedSlots returns how many slots each node serves that is a primary and not down.
func servedSlots(primaries *ring.Table) map[api.NodeID]int {
	counts := make([]int, len(primaries.Nodes))
	for _, index := range primaries.Owners {
		if int(index) < len(counts) {
			counts[index]++
		}
	}
	served := make(map[api.NodeID]int, len(counts))
	for index, node := range primaries.Nodes {
		if counts[index] > 0 && node.ID != "" && node.Status != ring.StatusDown {
			served[node.ID] = counts[index]
		}
	}
	return served
}

// largestNodes returns as many nodes as a timeline may have, by ID.
func largestNodes(served map[api.NodeID][]int) []api.TimelineNode {
	nodes, most := []api.TimelineNode{}, make(map[api.NodeID]int)
	for id, slots := range served {
		nodes, most[id] = append(nodes, api.TimelineNode{ID: id, Slots: slots}), slices.Max(slots)
	}
	byID := func(a, b api.TimelineNode) int { return cmp.Compare(a.ID, b.ID) }
	slices.SortFunc(nodes, func(a, b api.TimelineNode) int { return cmp.Or(cmp.Compare(most[b.ID], most[a.ID]), byID(a, b)) })
	nodes = nodes[:min(len(nodes), api.TimelineNodesMax)]
	slices.SortFunc(nodes, byID)
	return nodes
}

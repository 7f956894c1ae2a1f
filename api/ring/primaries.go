package ring

import "slices"

// primaryChoice is the problem of selecting one of each slot's replicas as its primary.
type primaryChoice struct {
	placing *placement
	rows    []rank // the new replicas of all slots
}

// choosePrimaries moves the primary of each slot to the front of its replicas. Each node is the primary of its share of the slots by weight,
// rounded up or down, as far as its replicas permit. The numbers of replicas would not do in place of the weights: a node that is alone in its
// zone can have all slots. As few primaries as possible change, and current replicas are preferred to new ones.
func choosePrimaries(placing *placement, rows []rank, load []int) {
	if placing.width < 2 {
		return
	}
	e := &primaryChoice{placing: placing, rows: rows}
	demands := make([]demand, len(load))
	for node, replicas := range load {
		demands[node] = demand{weight: placing.nodes[node].Weight, upper: replicas}
	}
	for slot := range placing.slots {
		demands[e.currentPrimary(slot)].held++
	}
	quotas := apportion(placing.slots, demands, []int{placing.slots})
	choice := newMinCostFlow(e, e.start(quotas), 1, quotas)
	choice.solve()
	for slot, primary := range choice.rows {
		row := e.candidates(slot)
		place := slices.Index(row, primary)
		copy(row[1:place+1], row[:place])
		row[0] = primary
	}
}

// start keeps the current primaries. For a slot without one it selects the replica whose node has the most capacity, and
// prefers current replicas.
func (e *primaryChoice) start(quotas []quota) []rank {
	primaries := make([]rank, e.placing.slots)
	capacity := make([]int, len(quotas))
	for node, quota := range quotas {
		capacity[node] = quota.target
	}
	for slot := range primaries {
		primaries[slot] = e.currentPrimary(slot)
		capacity[primaries[slot]]--
	}
	for slot, primary := range primaries {
		if primary != vacant {
			continue
		}
		row := e.candidates(slot)
		best := slices.MaxFunc(row, func(a, b rank) int {
			if a, b := e.stayValue(slot, a), e.stayValue(slot, b); a != b {
				return a - b
			}
			return capacity[a] - capacity[b]
		})
		if capacity[best] > 0 {
			primaries[slot] = best
			capacity[best]--
		}
	}
	return primaries
}

// currentPrimary returns the slot's current primary, or vacant if it is not among the new replicas.
func (e *primaryChoice) currentPrimary(slot int) rank {
	if primary := e.placing.present(slot)[0]; slices.Contains(e.candidates(slot), primary) {
		return primary
	}
	return vacant
}

func (e *primaryChoice) candidates(slot int) []rank {
	return e.rows[slot*e.placing.width : (slot+1)*e.placing.width]
}

func (e *primaryChoice) allows(row []rank, _, entering rank) bool { return row[0] != entering }

func (e *primaryChoice) stayValue(slot int, node rank) int {
	if node != vacant && node == e.placing.present(slot)[0] {
		return worthMax // more than the current replicas of all slots
	}
	return e.placing.stayValue(slot, node)
}

func (e *primaryChoice) fixed(int, rank) bool { return false }

package simulation

import (
	"math"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/planner"
)

// placeSlots pins or unpins a key that clients use, moves a slot by hand, or balances a random load. The exceptions stay, so the plans
// of later faults have to deal with them.
func (n *nemesis) placeSlots() {
	state, key := n.controlPlane.newest(), laneKey(n.random.IntN(3), 0)
	ask := []api.PlanRequest{
		{Pin: []api.Pin{{Key: key, Node: n.one().id, Alone: n.random.IntN(4) == 0 && len(state.Placement.KeptNodes()) == 0}}},
		{Unpin: []string{key}},
		{Move: []api.SlotMove{{Slot: api.Slot(n.random.IntN(state.Slots.Count())), Node: n.one().id}}},
		{Balance: true},
	}[n.random.IntN(4)]
	loads := n.randomLoads(state)
	isPlaced := until(3*time.Second, func() bool { // while nodes are down, the plan is blocked or empty
		made, problem := planner.ProposeWithLoads(n.controlPlane.newest(), ask, nil, loads)
		return problem == nil && made.Plan.Changes && n.proposeAsOperator(made.Command) == nil
	})
	if isPlaced {
		n.checker.count(func(c *counts) { c.Placed++ })
	}
	n.wait(4 * time.Second)
}

// randomLoads returns complete reports in which the slots have loads by Zipf's law.
func (n *nemesis) randomLoads(state *fsm.State) *balance.Loads {
	loads := &balance.Loads{Slots: make([]balance.SlotLoad, state.Slots.Count()), Nodes: make(map[api.NodeID]balance.Reporter)}
	for rank, slot := range n.random.Perm(len(loads.Slots)) {
		loads.Slots[slot].Load = 1000 * math.Pow(float64(rank+1), -1)
	}
	for _, at := range n.nodes {
		loads.Nodes[at.id] = balance.Reporter{IsComplete: true}
	}
	return loads
}

package planner

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
)

// keepCopies lets draining nodes wait rather than leave slots with fewer copies: if no node that is up can take the place of a
// draining one, a node that is down gets it. The copy then stays on the draining node until that node is back, another node
// joins, or an operator removes the node that is down. want has the wanted replicas of all slots. Nodes that the plan removes
// do not wait.
func keepCopies(state *fsm.State, want []ring.NodeIndex, removed []api.NodeID) {
	draining := make(map[ring.NodeIndex]bool)
	for _, node := range state.Nodes.List() {
		if id := node.Registration.ID; node.Draining && node.Status != api.NodeDown && !slices.Contains(removed, id) {
			draining[node.Index] = true
		}
	}
	r := redistribution{available: absent(state), load: countPlaces(want)}
	if !state.HandsOver() || len(draining) == 0 || len(r.available) == 0 {
		return
	}
	replicas := state.Settings.Replicas
	for number := range state.Slots.Count() {
		row := want[number*replicas : (number+1)*replicas]
		vacancy := slices.Index(row, ring.NoNode)
		if vacancy < 0 {
			continue
		}
		for _, holder := range holdersUp(state, ring.Slot(number)) {
			if draining[holder] && vacancy < len(row) {
				row[vacancy] = r.pickNode(row, vacancy, state.Slots.Wanted(ring.Slot(number)))
				vacancy++
			}
		}
	}
}

// absent returns the nodes that are down and may come back.
func absent(state *fsm.State) (list []ring.Candidate) {
	for _, node := range state.Nodes.List() {
		if is := node.Registration; node.Status == api.NodeDown && !node.Draining {
			list = append(list, ring.Candidate{Index: node.Index, ID: is.ID, Weight: is.Weight, Zone: is.Zone})
		}
	}
	return list
}

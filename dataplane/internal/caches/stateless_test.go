package caches

import (
	"maps"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

func TestChooseAny(t *testing.T) {
	f := func(tier *Tier, staysInProgress bool, want map[api.NodeID]int) {
		t.Helper()
		got := map[api.NodeID]int{}
		for turn := range uint64(40) {
			node := tier.ChooseAny(turn, nil, clockStart)
			if got[node.ID]++; staysInProgress {
				node.Begin(clockStart)
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	tierOf := func(weights ...int) *Tier { return new(Chooser).Tier(viewOf(t, 1, weights...)) }
	f(tierOf(1, 1, 2), false, map[api.NodeID]int{"n1": 10, "n2": 10, "n3": 20})
	f(tierOf(1, 1, 2), true, map[api.NodeID]int{"n1": 10, "n2": 10, "n3": 20})

	busy := tierOf(1, 1)
	for range 10 {
		busy.nodes[0].Begin(clockStart)
	}
	f(busy, false, map[api.NodeID]int{"n2": 40})
	f(busy, true, map[api.NodeID]int{"n1": 15, "n2": 25})

	hanging := tierOf(1, 1)
	hanging.nodes[0].MarkHanging()
	f(hanging, true, map[api.NodeID]int{"n2": 40})
}

func TestChooseAnyTriesEveryNodeOnce(t *testing.T) {
	view := viewOf(t, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1)
	view.Table.Nodes[0].Status = ring.StatusDown
	tier := new(Chooser).Tier(view)
	tier.nodes[1].MarkHanging()
	var failed []api.NodeID
	for node := tier.ChooseAny(0, nil, clockStart); node != nil && len(failed) < 20; node = tier.ChooseAny(0, failed, clockStart) {
		failed = append(failed, node.ID)
	}
	if len(failed) != 11 || failed[10] != "n2" {
		t.Errorf("tried %v, want all that are up, and last the one that hangs", failed)
	}
}

func TestChooseAnyKeepsTheLastNodeWhileItDrains(t *testing.T) {
	view := viewOf(t, 1, 1)
	view.Table.Nodes[0].Status = ring.StatusDraining
	if new(Chooser).Tier(view).ChooseAny(0, nil, clockStart) == nil {
		t.Error("no node gets the request")
	}
}

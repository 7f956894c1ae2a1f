package fsm

import (
	"math/rand/v2"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// TestSlotHealth: the state and clients, who have the configurations, agree on the condition of every slot.
func TestSlotHealth(t *testing.T) {
	seen := map[api.SlotHealth]bool{}
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 3))
		h := managed(t, 1+int(seed)%3)
		for range 100 {
			h.apply(randomManaged(random, h.state))
			nodes := map[api.NodeID]api.SlotNode{}
			for _, node := range h.state.Nodes.SlotNodes() {
				nodes[node.ID] = node
			}
			up := func(r api.Replica) bool { return nodes[r.Node].IsUp(r) }
			for i := range h.state.Slots.Count() {
				config := h.state.Ring().SlotConfig(ring.Slot(i))
				for _, replicas := range []int{0, h.state.Settings.Replicas} {
					got, want := h.state.Ring().SlotHealth(ring.Slot(i), replicas), config.HealthOf(replicas, up)
					if got != want {
						t.Fatalf("seed %d: %s, want %s: %+v", seed, got, want, config)
					}
					seen[got] = true
				}
			}
		}
	}
	if len(seen) < len(api.SlotHealths)-1 { // nothing is restored
		t.Errorf("only %v were compared", seen)
	}
}

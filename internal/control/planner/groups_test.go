package planner

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestGroupsAreSpreadByWeight(t *testing.T) {
	for _, groups := range []api.Groups{1, 3, 10, 64, 250, 256} {
		for replicas := 1; replicas <= api.ReplicasMax; replicas++ {
			t.Run(fmt.Sprintf("%d groups, %d replicas", groups, replicas), func(t *testing.T) {
				w := newGrouped(t, groups, replicas)
				for number, weight := range []int{2, 2, 2, 2, 2, 3, 1} {
					w.joinWithGroups(number+1, weight)
					w.expectEvenGroups(0)
				}
				w.apply(ringstate.Drain{Node: "n2"})
				w.expectEvenGroups(0)
			})
		}
	}
}

func TestGroupsAreSpreadAfterFailover(t *testing.T) {
	w := newGrouped(t, 64, 3)
	for number := range 5 {
		w.joinWithGroups(number+1, 1)
		w.expectEvenGroups(0)
	}
	whole := w.state
	for _, node := range w.serving() {
		w.down(string(node.ID()))
		w.expectEvenGroups(1)
		w.state = whole
	}
}

func newGrouped(t *testing.T, groups api.Groups, replicas int) *world {
	w := &world{t: t, state: fsm.New(), now: time.UnixMilli(1_000_000), seen: map[api.ChangeID]time.Time{}}
	w.apply(fsm.Bootstrap{Cluster: noStore, Level: api.LevelSupported, Settings: api.Settings{
		Service: "kv", State: api.StateManaged, Keys: []string{"query:k"}, NoKey: api.NoKeyReject,
		SlotBits: 8, Groups: groups, Replicas: replicas, Hash: api.HashSipHash24, HashKey: noStore,
	}})
	return w
}

func (w *world) joinWithGroups(number, weight int) {
	w.apply(ringstate.Register{Registration: api.Registration{
		ID: api.NodeID(fmt.Sprint("n", number)), Address: fmt.Sprint("127.0.0.1:", number), Weight: weight,
		State: api.StateManaged, StoreID: api.StoreID(fmt.Sprintf("%032d", number)), Boot: 1, Nonce: "x",
	}.WithKind(api.KindSQLite)})
}

// expectEvenGroups fails unless each node serves its share of the groups, rounded up or down, give or take some.
func (w *world) expectEvenGroups(slack float64) {
	w.t.Helper()
	w.converge()
	groups, served, weights := int(w.state.Settings.Groups), map[ring.NodeIndex]float64{}, 0
	for slot := range groups {
		served[w.state.Slots.At(ring.Slot(slot)).Primary]++
	}
	for _, node := range w.serving() {
		weights += node.Registration.Weight
	}
	for _, node := range w.serving() {
		if share := float64(groups*node.Registration.Weight) / float64(weights); math.Abs(served[node.Index]-share) >= 1+slack {
			w.t.Errorf("of %d nodes, %s serves %.0f groups, and its share is %.1f", len(w.serving()), node.ID(), served[node.Index], share)
		}
	}
}

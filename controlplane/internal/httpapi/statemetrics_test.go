package httpapi

import (
	"math"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestSkew: a node may hold many slots because of its weight, or because others are drained.
func TestSkew(t *testing.T) {
	type node struct {
		weight, slots int
		draining      bool
		status        api.NodeStatus
	}
	f := func(want float64, nodes ...node) {
		t.Helper()
		held, list := map[ring.NodeIndex]int{}, []*ringstate.Node{}
		for i, n := range nodes {
			index := ring.NodeIndex(i)
			held[index] = n.slots
			list = append(list, &ringstate.Node{Index: index, Registration: api.Registration{Weight: n.weight}, Draining: n.draining, Status: n.status})
		}
		if got := skew(list, held); math.Abs(got-want) > 0.01 {
			t.Errorf("%+v: got %.2f, want %.2f", nodes, got, want)
		}
	}
	f(0)
	f(0, node{weight: 1})
	f(1, node{weight: 1, slots: 128}, node{weight: 1, slots: 128})
	f(1.5, node{weight: 1, slots: 192}, node{weight: 1, slots: 64})
	f(1, node{weight: 14, slots: 224}, node{weight: 1, slots: 16}, node{weight: 1, slots: 16})
	f(1, node{weight: 1, slots: 256}, node{weight: 1, draining: true}, node{weight: 1, status: api.NodeDown}, node{weight: 1, draining: true, slots: 9})
	f(2, node{weight: 1, slots: 256}, node{weight: 1})
}

package simulation

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// TestPausedNodeLeadsWhenSteady: after a pause, a node is in sync before it is steady. Until then, it becomes the primary only of slots
// that need it.
func TestPausedNodeLeadsWhenSteady(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, scenario{Seed: 200, Replicas: 2, Length: shortLength})
		end := c.start()
		defer end()
		paused := func() *ringstate.Node { return c.controlPlane.newest().Nodes.Get("n1") }
		held := func(id api.NodeID) int {
			state := c.controlPlane.newest()
			return state.Slots.Held()[state.Nodes.Get(id).Index]
		}
		leads := func() bool { return held("n1") > 0 }
		pauseAndReturn := func() {
			c.controlPlane.keepsUnsteady.Store(true) // the simulation's wait is short, and could end before a copy does
			c.network.setPaused("n1", true)
			time.Sleep(2 * api.TTLDefault)
			c.network.setPaused("n1", false)
			if !until(settleMax, c.fullyReplicated) || !paused().Unsteady || leads() {
				t.Fatalf("n1 is not an unsteady follower: %+v %s", paused(), c.state())
			}
		}

		pauseAndReturn()
		c.controlPlane.keepsUnsteady.Store(false)
		if !until(settleMax, leads) || paused().Unsteady {
			t.Fatalf("n1 does not lead, or leads too early: %+v", paused())
		}
		if !until(settleMax, c.settled) {
			t.Fatalf("the slots do not return: %s", c.state())
		}

		pauseAndReturn()
		// After one drain, a plan may leave all slots to the others. So only n1 stays, with the node that leads at most a third of the
		// slots. The half that n1 is to lead then has some of the drained nodes.
		others := []api.NodeID{"n2", "n3", "n4"}
		slices.SortFunc(others, func(a, b api.NodeID) int { return held(a) - held(b) })
		for _, id := range others[1:] {
			c.mustPropose(ringstate.Drain{Node: id, On: true})
		}
		if !until(settleMax, leads) || !paused().Unsteady {
			t.Errorf("the slots of a drained node have waited for n1: %+v %s", paused(), c.state())
		}
		if !until(settleMax, func() bool { return held(others[1])+held(others[2]) == 0 }) {
			t.Errorf("a drained node keeps slots: %s", c.state())
		}
		for _, violation := range c.checker.violations {
			t.Error(violation)
		}
	})
}

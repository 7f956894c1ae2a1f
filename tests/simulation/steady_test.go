package simulation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/fsm"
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
		paused := func() *fsm.Node { return c.controlPlane.newest().Node("n1") }
		leads := func() bool { return c.controlPlane.newest().SlotsHeld()[paused().Index] > 0 }
		pauseAndReturn := func() {
			c.network.setPaused("n1", true)
			time.Sleep(2 * api.TTLDefault)
			c.network.setPaused("n1", false)
			if !until(settleMax, c.fullyReplicated) || !paused().Unsteady || leads() {
				t.Fatalf("n1 is not an unsteady follower: %+v %s", paused(), c.state())
			}
		}

		pauseAndReturn()
		if !until(settleMax, leads) || paused().Unsteady {
			t.Fatalf("n1 does not lead, or leads too early: %+v", paused())
		}
		if !until(settleMax, c.settled) {
			t.Fatalf("the slots do not return: %s", c.state())
		}

		pauseAndReturn()
		c.mustPropose(fsm.Drain{Node: "n2", On: true})
		if !until(settleMax, leads) || !paused().Unsteady {
			t.Errorf("the slots of a drained node have waited for n1: %+v", paused())
		}
		for _, violation := range c.checker.violations {
			t.Error(violation)
		}
	})
}

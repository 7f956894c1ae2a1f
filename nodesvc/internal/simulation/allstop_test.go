package simulation

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/tests/tier"
)

// TestAllNodesStop: all nodes stop at once while nothing is written, and one of them returns. It serves every slot of which it has a
// copy, and no other. When the others are back, nothing is lost.
func TestAllNodesStop(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, scenario{Seed: 100 + seed, Replicas: 2 + int(seed%2), Length: shortLength})
			end := c.start()
			defer end()
			load := c.startLoad()
			time.Sleep(2 * time.Second)
			load.stop()
			if !until(settleMax, func() bool { return c.settled() && !c.hasAlarms() }) {
				t.Fatal("the slots are not settled, or have alarms that would be sent while the nodes stop")
			}
			before := c.controlPlane.newest().Ring().SlotsSince(0, true)
			c.leaveTogether()

			back, random := c.nodes[seed%nodeCount], rand.New(rand.NewPCG(seed, 1))
			if err := back.start(random); err != nil {
				t.Fatal(err)
			}
			serves := func(slot api.Slot) bool { return back.process().engine.SlotStatus(slot).State == replication.Serving }
			wrong := func() (slots int) {
				for _, config := range before {
					if serves(config.Slot) != memberOf(config, back.process().self) {
						slots++
					}
				}
				return slots
			}
			if !until(replaceAfter/2, func() bool { return wrong() == 0 }) {
				t.Errorf("seed %d: %s does not serve exactly the slots of which it has a copy: %d differ: %s", seed, back.id, wrong(), c.state())
			}
			for _, other := range c.nodes {
				if other == back {
					continue
				}
				if err := other.start(random); err != nil {
					t.Fatal(err)
				}
			}
			if !until(settleMax, c.settled) {
				t.Errorf("seed %d: the slots are not settled: %s", seed, c.state())
			}
			c.checkFinalState()
			for _, violation := range c.checker.violations {
				t.Error(violation)
			}
		})
	}
}

package replication

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// A slot stays where it is until the service on the next node is prepared for it. If the primary fails, it does not wait.
func TestSlotWaitsForPreparation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(leave func(*testCluster, *testNode)) {
			t.Helper()
			tc := newTestCluster(t, 2)
			defer tc.stopAll()
			nodes := startNodes(tc, 2)
			n1, n2 := nodes[0], nodes[1]
			var prepared atomic.Bool
			n2.service.setPrepared(prepared.Load)
			tc.want(7, "n1", "n2")
			n1.put(t, 7, "a", "1")
			tc.want(7, "n2", "n1")
			wait.For(t, "the reason why the slot does not move", func() bool {
				blocked := n1.Moves().Blocked
				return len(blocked) == 1 && blocked[0] == api.MoveBlocked{Slot: 7, To: "n2", Reason: stillPreparing}
			})
			n1.put(t, 7, "a", "2")
			if leave != nil {
				leave(tc, n1)
			} else {
				prepared.Store(true)
			}
			tc.await(7, "the move", func(c api.SlotConfig) bool { return c.Primary == "n2" })
			n2.get(t, 7, "a", "2")
		}
		f(nil)
		f(func(tc *testCluster, n1 *testNode) { tc.kill(n1) })
		f(func(_ *testCluster, n1 *testNode) {
			if err := n1.HandOverAll(t.Context()); err != nil {
				t.Error(err)
			}
		})
	})
}

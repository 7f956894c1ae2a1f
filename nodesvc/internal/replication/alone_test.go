package replication

import (
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
)

// A record would be written alone from the moment that the other replica has gone, until a record is written or the replica is back.
func TestWouldWriteAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		f := func(when string, n *testNode, want bool) {
			t.Helper()
			synctest.Wait()
			if got := n.WouldWriteAlone(7); got != want {
				t.Errorf("%s: got %v", when, got)
			}
		}
		awaitReplicas := func(primary api.NodeID, nodes ...api.NodeID) {
			t.Helper()
			tc.await(7, "the replicas", func(c api.SlotConfig) bool { return hasReplicas(c, primary, nodes...) })
		}
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		f("with both replicas", n1, false)
		f("on the follower", n2, false)

		tc.stop(n2)
		f("while the follower still is in sync", n1, true)
		tc.markDown(n2)
		n1.get(t, 7, "a", "1")
		awaitReplicas("n1", "n1")
		f("after a read", n1, true)
		n1.put(t, 7, "a", "2")
		f("after a write", n1, false)

		n2 = tc.start("n2")
		awaitReplicas("n1", "n1", "n2")
		f("after the follower's return", n1, false)
		tc.kill(n1)
		n2.get(t, 7, "a", "2")
		awaitReplicas("n2", "n2")
		f("after a failover", n2, true)

		tc.want(7, "n2")
		f("in a slot of one replica", n2, false)
	})
}

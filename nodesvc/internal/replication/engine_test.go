package replication

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
)

// A slot with one replica takes updates and reads.
func TestOneReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		defer tc.stopAll()
		n1 := startNodes(tc, 1)[0]
		tc.want(7, "n1")
		for i := range 100 {
			n1.put(t, 7, fmt.Sprint("k", i), fmt.Sprint(i))
		}
		n1.get(t, 7, "k42", "42")
	})
}

// After the primary of two replicas has failed, the other one has all updates and takes more.
func TestFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		tc.want(7, "n1", "n2")
		for i := range 100 {
			n1.put(t, 7, fmt.Sprint("k", i), fmt.Sprint(i))
		}
		n1.get(t, 7, "k42", "42")
		// On a busy machine n2 may have been late, and left the in-sync set for a while.
		tc.await(7, "n2 to be in sync", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1", "n2") })
		tc.kill(n1)
		n2.get(t, 7, "k99", "99")
		n2.put(t, 7, "k1", "after")
		n2.get(t, 7, "k1", "after")
	})
}

// A slot moves to a node that has no state of it, with one replica and with two.
func TestMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, replicas := range []int{1, 2} {
			tc := newTestCluster(t, replicas)
			nodes := startNodes(tc, 3)
			want := []api.NodeID{"n1", "n2"}[:replicas]
			tc.want(7, want...)
			for i := range 50 {
				nodes[0].put(t, 7, fmt.Sprint("k", i), fmt.Sprint(i))
			}
			tc.want(7, append([]api.NodeID{"n3"}, want[1:]...)...)
			after := append(slices.Clone(want[1:]), "n3")
			tc.await(7, "the move", func(c api.SlotConfig) bool { return hasReplicas(c, "n3", after...) })
			nodes[2].get(t, 7, "k49", "49")
			nodes[2].put(t, 7, "k1", "moved")
			tc.stopAll()
		}
	})
}

// A replica that was stopped catches up after it has started again, and is in sync again.
func TestRejoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		tc.stop(n2)
		n1.put(t, 7, "b", "2") // waits until n2 has left the in-sync set
		tc.await(7, "n2 to leave", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1") })
		tc.start("n2")
		tc.await(7, "n2 to join", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1", "n2") })
		n1.put(t, 7, "c", "3")
	})
}

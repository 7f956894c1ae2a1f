package replication

import (
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// A follower whose log ends before what it has acknowledged leaves the in-sync set, and joins again with all records.
func TestFollowerThatHasLostRecordsLeavesInSyncSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		tc.ackTimeout = wait.Limit
		nodes := startNodes(tc, 2)
		tc.want(7, "n1", "n2")
		nodes[0].put(t, 7, "a", "1")
		tc.stop(nodes[1])
		tc.dir = t.TempDir()
		n2 := tc.start("n2")
		tc.await(7, "n2 to leave and join", func(c api.SlotConfig) bool { return c.Epoch >= 3 && hasReplicas(c, "n1", "n1", "n2") })
		n2.awaitValue(t, 7, "a", "1")
	})
}

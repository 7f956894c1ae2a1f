package replication

import (
	"testing"
	"testing/synctest"
)

// Stats counts the slots of each role. Backups, the former name of Followers, has the same number.
func TestStatsCountsRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		tc.want(7, "n1", "n2")
		nodes[0].put(t, 7, "a", "1")
		if stats := nodes[0].Stats(); stats.Primaries != 1 || stats.Followers != 0 {
			t.Errorf("the primary counts %d primaries, %d followers", stats.Primaries, stats.Followers)
		}
		if stats := nodes[1].Stats(); stats.Primaries != 0 || stats.Followers != 1 {
			t.Errorf("the follower counts %d primaries, %d followers", stats.Primaries, stats.Followers)
		}
	})
}

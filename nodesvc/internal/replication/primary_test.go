package replication

import (
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
)

// The primary serves the slot without interruption while replicas join and leave the in-sync set, also at the start of each
// epoch.
func TestServesWhileInSyncSetChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 3)[0]
		tc.want(7, "n1")
		n1.put(t, 7, "a", "1")
		interrupted := make(chan api.Epoch, 1)
		done := make(chan struct{})
		defer close(done)
		go func() {
			for {
				status := n1.SlotStatus(7)
				if status.State != Serving {
					interrupted <- status.Epoch
					return
				}
				select {
				case <-status.Changed:
				case <-done:
					return
				}
			}
		}()
		for i, want := range [][]api.NodeID{{"n1", "n2"}, {"n1", "n3"}, {"n1", "n2"}} {
			tc.want(7, want...)
			tc.await(7, "the new in-sync set", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", want...) })
			n1.put(t, 7, "a", string(rune('2'+i)))
			n1.get(t, 7, "a", string(rune('2'+i)))
		}
		if epoch := n1.SlotStatus(7).Epoch; epoch < 6 {
			t.Errorf("epoch %v, want at least 6: too few changes to show anything", epoch)
		}
		select {
		case epoch := <-interrupted:
			t.Errorf("the slot was not served in epoch %v", epoch)
		default:
		}
	})
}

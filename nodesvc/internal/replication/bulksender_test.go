package replication

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// The records that bring a new replica up to date wait for the link. Requests do not wait for them.
func TestCatchingUpDelaysNoRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 3)[0]
		tc.want(7, "n1", "n3")
		n1.put(t, 7, "a", "1")
		release := tc.delayBulk()
		defer release()
		tc.want(7, "n1", "n2")
		wait.For(t, "the records to be sent", func() bool { return n1.bulkCalls.Load() > 0 })
		n1.put(t, 7, "a", "2")
		n1.get(t, 7, "a", "2")
		tc.await(7, "n2 not to have joined", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1", "n3") })
		release()
		tc.await(7, "n2 to join", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1", "n2") })
		tc.nodeAt(1).awaitValue(t, 7, "a", "2")
	})
}

// A large record waits for the link, and the replicas stay in sync meanwhile. Small records of other slots overtake it, those
// of its own slot do not.
func TestLargeRecordDelaysNoOtherSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 2)[0]
		tc.want(7, "n1", "n2")
		tc.want(8, "n1", "n2")
		n1.put(t, 7, "a", "1")
		n1.put(t, 8, "a", "1")
		epoch := n1.SlotStatus(7).Epoch
		release := tc.delayBulk()
		defer release()
		large, done := strings.Repeat("x", 2*recordSizeUrgent), make(chan struct{})
		go func() { defer close(done); n1.put(t, 7, "large", large) }()
		wait.For(t, "the large record to be sent", func() bool { return n1.bulkCalls.Load() > 0 })
		later := make(chan struct{})
		go func() { defer close(later); n1.put(t, 7, "a", "2") }()
		n1.put(t, 8, "a", "2")
		release()
		<-done
		<-later
		for key, value := range map[string]string{"large": large, "a": "2"} {
			tc.nodeAt(1).awaitValue(t, 7, key, value)
		}
		if now := n1.SlotStatus(7).Epoch; now != epoch {
			t.Errorf("the slot's replicas changed: epoch %d, want %d", now, epoch)
		}
	})
}

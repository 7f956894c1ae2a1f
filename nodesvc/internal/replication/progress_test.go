package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// A replica that is being sent a copy answers that its log can be continued. The copy will replace that log, so until it has
// ended no acknowledgement of the replica counts, and it does not join.
func TestReplicaDoesNotJoinDuringItsCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 1)[0]
		tc.want(7, "n1")
		n1.put(t, 7, "a", "1")
		s, to := n1.slots.get(7), api.Replica{Node: "n9", Store: storeID("n9")}
		s.mu.Lock()
		r := s.primary.replicas.get(to)
		r.copy = &outgoingCopy{to: to, cancel: func() {}}
		tip, epoch := s.log.tip, s.primary.epoch
		s.mu.Unlock()
		n1.receive(to, Started{SlotEpoch: SlotEpoch{7, epoch}, Last: 1, Digest: tip})
		n1.receive(to, Ack{SlotEpoch: SlotEpoch{7, epoch}, Seq: 1, Digest: tip})
		s.mu.Lock()
		defer s.mu.Unlock()
		if status := s.primary.replicaStatus(to, time.Now()); status.CaughtUp || status.Known || r.state != stateCopy {
			t.Errorf("during the copy: state %d, %+v", r.state, status)
		}
		r.copy = nil
	})
}

// The log has few records, but the first of them are trimmed. A new replica lags behind by little, and still needs a copy:
// if it joined without one, commits would wait for records that the primary cannot send.
func TestReplicaOfTrimmedLogNeedsCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		n1 := startNodes(tc, 2)[0]
		tc.want(7, "n1")
		for _, value := range []string{"1", "2", "3"} {
			n1.put(t, 7, "a", value)
		}
		n1.log.Trim(7, 3)
		tc.want(7, "n1", "n2")
		tc.await(7, "n2 to join", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1", "n2") })
		if copies := n1.count.copiesOut.Load(); copies != 1 {
			t.Errorf("%d copies were made, want 1", copies)
		}
		if epoch := n1.SlotStatus(7).Epoch; epoch > 2 {
			t.Errorf("n2 joined in epoch %v, want 2", epoch)
		}
	})
}

// TestFailedReplicaLeavesInSyncSet: once the control plane has marked a replica's node as down, writes no longer wait for it.
func TestFailedReplicaLeavesInSyncSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		tc.ackTimeout = time.Hour
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		tc.want(0, "n1", "n2")
		nodes[0].put(t, 0, "a", "1")
		tc.kill(nodes[1])
		nodes[0].put(t, 0, "a", "2")
		tc.await(0, "the failed replica to leave", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1") })
	})
}

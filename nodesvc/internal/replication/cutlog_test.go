package replication

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/tests/wait"
)

// position returns how far a primary has applied the log of a slot.
func (n *testNode) position(slot api.Slot) api.LogPosition {
	return api.LogPosition{Epoch: n.SlotStatus(slot).Epoch, Seq: n.Applied(slot).Seq}
}

func (n *testNode) cutLog(slot api.Slot, at api.LogPosition) error {
	return n.CutLogs(map[api.Slot]api.LogPosition{slot: at})[slot]
}

// A log that was cut has no record, also after a restart. A replica that has missed the records cuts its own only after a copy.
func TestCutLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		tc.logBytes = LogBytesDefault
		defer tc.stopAll()
		nodes := startNodes(tc, 3)
		n1, n2, n3 := nodes[0], nodes[1], nodes[2]
		tc.want(7, "n1", "n2")
		tc.await(7, "two replicas", func(c api.SlotConfig) bool { return hasReplicas(c, "n1", "n1", "n2") })
		n1.put(t, 7, "a", "secret")
		tc.kill(n2)
		tc.markDown(n2)
		n1.put(t, 7, "a", "new")
		at := n1.position(7)
		if err := errors.Join(n1.cutLog(7, at), n1.cutLog(7, at), n3.cutLog(7, at)); err != nil {
			t.Fatal(err)
		}
		tc.stop(n1)
		n2 = tc.start("n2")
		if err := n2.cutLog(7, at); err != errCutBehind {
			t.Errorf("the replica that is behind: %v", err)
		}
		n1 = tc.start("n1")
		wait.For(t, "the replica to cut its log", func() bool { return n2.cutLog(7, at) == nil })
		for _, n := range []*testNode{n1, n2} {
			if _, err := n.log.Read(7, seq(at.Seq), 1); !errors.Is(err, slotlog.ErrTrimmed) {
				t.Errorf("the last record of %s: %v", n.self.Node, err)
			}
			n.awaitValue(t, 7, "a", "new")
		}
		n1.put(t, 7, "b", "later")
		n2.awaitValue(t, 7, "b", "later")
	})
}

// A slot that was forced to a replica without the deletion does not count as cut, however many records follow.
func TestCutLogsAfterLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		tc.want(7, "n1")
		nodes[0].put(t, 7, "a", "1")
		at := nodes[0].position(7)
		tc.kill(nodes[0])
		tc.force(7, nodes[1].self)
		nodes[1].put(t, 7, "a", "2")
		nodes[1].put(t, 7, "a", "3")
		if err := nodes[1].cutLog(7, at); err != errCutLostLast {
			t.Errorf("got %v", err)
		}
	})
}

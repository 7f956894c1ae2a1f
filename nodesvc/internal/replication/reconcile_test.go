package replication

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// An overloaded follower works through a backlog of messages. Its answer to Start arrives while the confirmation of a read is overdue, so
// the primary takes it for silent. The confirmation is no event of the slot, and yet the follower must return to the in-sync set.
func TestSlowFollowerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		n1, n2 := nodes[0], nodes[1]
		tc.want(7, "n1", "n2")
		n1.put(t, 7, "a", "1")
		delayConfirmation := func() (resume func()) {
			stall, resume := context.WithCancel(t.Context())
			n2.inbox.add(func() { <-stall.Done() })
			n1.confirms.ask(n2.self, SlotEpoch{Slot: 8})
			time.Sleep(3 * n1.options.AckTimeout)
			return resume
		}

		resumeFirst := delayConfirmation()
		defer resumeFirst()
		n1.reconciles.add(n1.slots.get(7)) // as after any news about a node
		tc.await(7, "the follower to be dropped", func(c api.SlotConfig) bool { return len(c.ISR) == 1 })
		synctest.Wait() // the primary has sent Start
		resumeSecond := delayConfirmation()
		defer resumeSecond()
		resumeFirst()
		time.Sleep(3 * n1.options.AckTimeout)
		resumeSecond()

		time.Sleep(3 * maintenanceInterval)
		if isr := tc.isr(7); len(isr) != 2 {
			t.Errorf("the replicas in sync are %v", isr)
		}
	})
}

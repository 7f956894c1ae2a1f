package replication

import (
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
)

// A node acknowledges records although its service hangs while it applies earlier ones, in many slots.
func TestAcknowledgementsDoNotWaitForTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 2)
		defer tc.stopAll()
		nodes := startNodes(tc, 2)
		hang := make(chan struct{})
		defer close(hang)
		nodes[1].service.onApply = func(api.Slot) { <-hang }
		slots := nodes[1].workers.stateChanges.busyMax + otherWorkers + 2
		for slot := range slots {
			tc.want(api.Slot(slot), "n1", "n2")
		}
		for _, value := range []string{"1", "2"} {
			for slot := range slots {
				nodes[0].put(t, api.Slot(slot), "a", value)
			}
		}
		for slot := range slots {
			if isr := tc.isr(api.Slot(slot)); len(isr) != 2 {
				t.Errorf("slot %d has the replicas %v", slot, isr)
			}
		}
	})
}

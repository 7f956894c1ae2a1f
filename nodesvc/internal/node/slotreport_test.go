package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// TestNodeReportsSlots checks that after a restore the node reports the configurations that its engine has adopted,
// repeats this until the report is accepted, and only then lets the engine be a primary.
func TestNodeReportsSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeEngine(replication.Serving)
		config, control := engineConfig(t, f)
		f.adopted = []api.SlotConfig{{Slot: 3, Epoch: 8, Primary: "n0", ISR: []api.Replica{f.config.Self}}}
		restored := testring.ViewOf(t, managedSettings(), testring.Cluster, 9, 5, "n1")
		restored.Table.Version.Generation = 2
		control.publish(restored)
		control.wantsReport = true
		refusals := 1
		control.onReport = func() error {
			if refusals--; refusals >= 0 {
				return errUnreachable
			}
			return nil
		}
		node := openNode(t, config)
		time.Sleep(2 * time.Second)
		closeNode(t, node)
		reports := control.slotReports
		if len(reports) != 2 || reports[1].Session == "" || len(reports[1].Slots) != 1 || reports[1].Slots[0].Epoch != 8 {
			t.Errorf("reported %+v", reports)
		}
		if len(f.registered) != 1 {
			t.Errorf("the engine was notified of %d registrations, want only the one with an accepted report", len(f.registered))
		}
		if !slices.Equal(f.generations, []uint64{2, 2}) {
			t.Errorf("the engine began generations %v", f.generations)
		}
	})
}

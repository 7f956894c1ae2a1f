package replication

import (
	"testing"
	"testing/synctest"

	"github.com/stead-io/stead/api"
)

// A new process may receive the configurations that its registration has made before the response to that registration. They
// are not sent again: the process serves by them once it knows that it is registered.
func TestConfigArrivesBeforeRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 1)
		defer tc.stopAll()
		n1 := startNodes(tc, 1)[0]
		n1.Engine.cluster.registeredAt.Store(unregistered)
		config := api.SlotConfig{Slot: 9, Epoch: 3, Primary: "n1", ISR: []api.Replica{n1.self}, Want: []api.NodeID{"n1"}}
		cursor := api.SlotCursor{Generation: 1, Index: 900}
		n1.slots.get(9).applyConfig(config, positionOf(cursor))
		if n1.SlotStatus(9).State == Serving {
			t.Fatal("it serves the slot before it is registered")
		}
		n1.Registered(cursor)
		if n1.SlotStatus(9).State == NotServedHere {
			t.Error("it ignores the configuration after it has registered")
		}
	})
}

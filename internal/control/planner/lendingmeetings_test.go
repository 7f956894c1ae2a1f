package planner

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// These tests have lent slots meet other features.

func (w *world) joinWithCheck(id api.NodeID) {
	w.apply(ringstate.Register{Registration: api.Registration{
		ID: id, Address: string(id) + ":80", OnDown: api.OnDownReset, Lease: api.LeaseNone, Check: &api.Check{TCP: true},
	}})
}

func TestWaitNodeThatReturnsTakesOver(t *testing.T) {
	w := newLenders(t, 1)
	w.joinAs("w1", api.OnDownWait)
	w.wait(policy.Delay)
	w.setStatus("w1", api.NodeDown)
	w.setStatus("n1", api.NodeDown)
	w.wait(time.Minute)
	w.setStatus("w1", api.NodeUp)
	w.wait(policy.Delay)
	w.expectHeld("n1:0", "w1:256")
}

func TestStandInThatBecomesAWaitNodeKeepsItsSlots(t *testing.T) {
	w := newLenders(t, 2)
	w.setStatus("n1", api.NodeDown)
	w.joinAs("n2", api.OnDownWait)
	w.setStatus("n1", api.NodeUp)
	w.wait(policy.Delay)
	w.expectHeld("n1:0", "n2:256")
}

func TestNodeIsOutAfterALongMaintenance(t *testing.T) {
	w := newLenders(t, 3)
	w.maintain("n1", 15*time.Minute)
	w.setStatus("n1", api.NodeDown)
	w.wait(16 * time.Minute)
	w.expectHeld("n1:0", "n2:128", "n3:128")
	if lent := w.state.Slots.Lent(); len(lent) > 0 {
		t.Errorf("slots are lent: %v", lent)
	}
}

func TestKeptNodeServesIfNoOtherCan(t *testing.T) {
	w := newLenders(t, 2)
	w.place(pinRequest("acme", "n2", true))
	w.joinWithCheck("typo")
	w.setStatus("typo", api.NodeDown)
	w.apply(ringstate.Remove{Node: "n1"})
	w.wait(time.Hour)
	w.expectHeld("n2:256", "typo:0")
}

func TestRestoreBeforeTheFirstChecks(t *testing.T) {
	w := newLenders(t, 0)
	w.joinWithCheck("s1")
	w.joinWithCheck("s2")
	w.restore()
	w.wait(0)
	w.setStatus("s1", api.NodeUp)
	w.setStatus("s2", api.NodeUp)
	w.wait(policy.Delay)
	w.expectHeld("s1:128", "s2:128")
}

func TestNodesBecomeCaches(t *testing.T) {
	w := newLenders(t, 2)
	w.maintain("n1", time.Hour)
	w.setStatus("n1", api.NodeDown)
	before := w.state.Ring().Table().Epochs
	w.apply(ringstate.Settings{Cache: new(true)})
	for slot, epoch := range before {
		if w.state.Slots.At(ring.Slot(slot)).Epoch <= epoch {
			t.Fatalf("slot %d keeps its epoch, although its node may have missed purges", slot)
		}
	}
	w.wait(0)
	w.expectHeld("n1:0", "n2:256")
}
